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
	for _, name := range columnOrder {
		row = append(row, t.cell(name))
	}
	if t.Samples[pipeline] == nil {
		return append(row, "-")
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
	if name == t.names()[0] {
		speed = report.Number(load.Median(samples, perSecond))
	}
	text := fmt.Sprintf("%s (%s)", speed, report.Number(load.Median(samples, p99Millis)))
	if n := errorsOf(samples); n > 0 {
		text += fmt.Sprintf(", %d errors", n)
	}
	return text
}

// comparisons returns one row for each table, whose last contender is compared with its first.
func comparisons(tables []Table) string {
	var rows [][]string
	for _, t := range tables {
		names := t.names()
		rows = append(rows, []string{t.Database + ", " + t.Workload, names[0], t.cell(names[0]), t.cell(names[len(names)-1])})
	}
	return report.Table([]string{"", "baseline", "its entries/s", "ratio"}, rows)
}

func latencies(tables []Table) string {
	var rows [][]string
	for _, t := range tables {
		for _, name := range t.names() {
			s := t.Samples[name]
			rows = append(rows, []string{t.Workload + ", " + name, report.Number(load.Median(s, p50Millis)), report.Number(load.Median(s, p99Millis)), fmt.Sprint(errorsOf(s))})
		}
	}
	return report.Table([]string{"", "p50 ms", "p99 ms", "errors"}, rows)
}

// decay returns one row for each round of the service, and two columns for each server.
func decay(tables []Table) string {
	header, rows := []string{"entries per account"}, make([][]string, len(tables[0].Samples[service]))
	for i := range rows {
		rows[i] = []string{fmt.Sprint((i + 1) * sustained.entries)}
	}
	for _, t := range tables {
		header = append(header, t.Database+": WAL bytes per entry", "server CPU µs")
		for i, s := range t.Samples[service] {
			rows[i] = append(rows[i], report.Number(s.Bytes), report.Number(s.ServerCPU))
		}
	}
	return report.Table(header, rows)
}

func p50Millis(s Sample) float64 { return float64(s.P50) / float64(time.Millisecond) }
func p99Millis(s Sample) float64 { return float64(s.P99) / float64(time.Millisecond) }

func errorsOf(samples []Sample) (n int) {
	for _, s := range samples {
		n += s.Errors
	}
	return n
}
