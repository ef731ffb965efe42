package postings

import (
	"fmt"
	"strings"
	"time"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/report"
)

// Summary returns a complete run in Markdown: one row per workload, then the rates of catching up
// and beside stuck keys.
func Summary(tables []Table) string {
	var rows [][]string
	var notes strings.Builder
	for _, t := range tables {
		if t.Workload == besideStuck.name {
			notes.WriteString("\n" + t.isolation())
			continue
		}
		if t.Workload != catchUp.name {
			rows = append(rows, t.summary())
			continue
		}
		fmt.Fprintf(&notes, "\nOn %s, a backfill delivers %s entries/s to a batched view, and %s with Tx.\n", t.Database,
			report.Number(load.Median(t.Samples[pipeline], perSecond)), report.Number(load.Median(t.Samples[pipelineTx], perSecond)))
	}
	header := []string{"", "transaction, entries/s", "single statement", "group commit", "pipeline", "service", "with Tx", "service / pipeline"}
	return report.Table(header, rows) + notes.String()
}

func (t Table) summary() []string {
	row := []string{t.Database + ", " + t.Workload}
	for _, name := range reportOrder {
		row = append(row, t.cell(name))
	}
	return append(row, report.Number(load.Ratio(t.Samples[service], t.Samples[pipeline], perSecond)))
}

// cell returns the throughput of a contender, its p99 in milliseconds, and its errors if it had any.
func (t Table) cell(name string) string {
	samples := t.Samples[name]
	if samples == nil {
		return "-"
	}
	speed := report.Times(t.ratio(name))
	if name == transaction {
		speed = report.Number(load.Median(samples, perSecond))
	}
	text := fmt.Sprintf("%s (%s)", speed, report.Number(load.Median(samples, p99Millis)))
	if n := errorsOf(samples); n > 0 {
		text += fmt.Sprintf(", %d errors", n)
	}
	return text
}

func p99Millis(s Sample) float64 { return float64(s.P99) / float64(time.Millisecond) }

func errorsOf(samples []Sample) (n int) {
	for _, s := range samples {
		n += s.Errors
	}
	return n
}
