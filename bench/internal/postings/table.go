package postings

import (
	"fmt"
	"math"
	"slices"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/report"
)

// Table is the result of one workload on one database.
type Table struct {
	Database, Workload string
	Samples            map[string][]Sample // By contender, one per round.
}

var (
	columnOrder = []string{transaction, oneStatement, groupCommit, pipeline, service, pipelineTx}
	reportOrder = slices.Concat([]string{earlier}, columnOrder, []string{serviceStuck, withMessages, tenViews, noView, subscribed})
)

// names returns the contenders that ran. The first is the baseline.
func (t Table) names() []string {
	return slices.DeleteFunc(slices.Clone(reportOrder), func(name string) bool { return t.Samples[name] == nil })
}

func perSecond(s Sample) float64 { return s.PerSecond }

// ratio returns the throughput of a contender relative to the baseline, or NaN if it did not run.
func (t Table) ratio(name string) float64 {
	if t.Samples[name] == nil {
		return math.NaN()
	}
	return load.Ratio(t.Samples[name], t.Samples[t.names()[0]], perSecond)
}

// String returns the medians in Markdown.
func (t Table) String() string {
	var rows [][]string
	for _, name := range t.names() {
		rows = append(rows, t.row(name))
	}
	header := []string{"", "entries/s", "range", "ratio", "p50 ms", "p99 ms", "trips", "txns", "client µs", "server µs", "bytes", "heap MB", "errors"}
	text := fmt.Sprintf("### %s, %s\n\n%s", t.Database, t.Workload, report.Table(header, rows))
	if t.Workload == besideStuck.name {
		text += "\n" + t.isolation()
	}
	return text
}

func (t Table) row(name string) []string {
	median := func(of func(Sample) float64) string {
		if f := load.Median(t.Samples[name], of); f > 0 && f < 0.1 {
			return fmt.Sprintf("%.3f", f)
		} else if f > 0 {
			return report.Number(f)
		}
		return "-"
	}
	least, most := math.Inf(1), 0.0
	for _, s := range t.Samples[name] {
		least, most = min(least, s.PerSecond), max(most, s.PerSecond)
	}
	return []string{
		name, median(perSecond), fmt.Sprintf("%.0f-%.0f", least, most), report.Number(t.ratio(name)),
		median(p50Millis), median(p99Millis),
		median(func(s Sample) float64 { return s.Trips }),
		median(func(s Sample) float64 { return s.Transactions }),
		median(func(s Sample) float64 { return s.ClientCPU }),
		median(func(s Sample) float64 { return s.ServerCPU }),
		median(func(s Sample) float64 { return s.Bytes }),
		median(func(s Sample) float64 { return float64(s.Heap) / 1e6 }),
		fmt.Sprint(errorsOf(t.Samples[name])),
	}
}
