package postings

import (
	"fmt"

	"github.com/goferry/goferry/bench/internal/report"
	"github.com/goferry/goferry/bench/internal/suite"
)

// headings are short, so that the table of the postings fits on a page.
var headings = map[string]string{
	transaction: transaction, oneStatement: oneStatement, groupCommit: "group commit", pipeline: "pipeline", service: "service", pipelineTx: "with Tx",
}

func summarizePostings(t *report.Tables, r suite.Result) {
	main := t.Row("workload", r.Title()) // Its table comes first, although the backfill runs first.
	for _, c := range r.Contenders {
		switch {
		case r.Workload == catchUp.name:
			t.Row("backfill, entries/s", r.Database).Set(headings[c], r.Rate(c))
		case r.Workload != besideStuck.name:
			main.Set(headings[c], cell(r, c))
		case c == serviceStuck:
			row := t.Row("beside 1,000 stuck keys", r.Database)
			row.Set("throughput, to that without them", r.Ratio(c))
			row.Set("errors", r.Errors(c))
		}
	}
}

// cell returns the throughput of a contender, its p99 in milliseconds, and its errors if it had any.
func cell(r suite.Result, contender string) string {
	text := fmt.Sprintf("%vx (%v)", r.Ratio(contender), r.P99(contender))
	if contender == r.Contenders[0] {
		text = fmt.Sprintf("%v (%v)", r.Rate(contender), r.P99(contender))
	}
	if n := r.Errors(contender); n > 0 {
		text += fmt.Sprintf(", %d errors", n)
	}
	return text
}

func summarizeFeatures(t *report.Tables, r suite.Result) {
	row := t.Row("workload", r.Workload)
	row.Set("baseline", r.Contenders[0])
	for i, c := range r.Contenders {
		row.Set([]string{"its entries/s", "ratio"}[i], cell(r, c))
	}
}

func summarizeLatency(t *report.Tables, r suite.Result) {
	for _, c := range r.Contenders {
		row := t.Row("load", r.Workload+", "+c)
		row.Set("p50 ms", r.P50(c))
		row.Set("p99 ms", r.P99(c))
		row.Set("errors", r.Errors(c))
	}
}

// summarizeSustained adds a column for each round, because the indexes grow from round to round.
func summarizeSustained(t *report.Tables, r suite.Result) {
	for round, bytes := range r.Count(service, "bytes") {
		t.Row("entries per account", r.Database+": WAL bytes per entry").Set(fmt.Sprint((round+1)*sustained.entries), report.Number(bytes))
	}
}
