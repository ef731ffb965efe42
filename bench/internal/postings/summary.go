package postings

import (
	"fmt"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/goferry/goferry/bench/internal/chart"
	"github.com/goferry/goferry/bench/internal/report"
	"github.com/goferry/goferry/bench/internal/suite"
)

// headings are short, so that the table of the postings fits on a page.
var headings = map[string]string{
	transaction: transaction, oneStatement: oneStatement, groupCommit: "group commit", pipeline: "pipeline", service: "service", pipelineTx: "with Tx",
}

// splitNetwork returns the name of a workload without its network, and the words that name the network.
func splitNetwork(name string) (workload, network string) {
	if workload, remote := strings.CutSuffix(name, remoteSuffix); remote {
		return workload, remoteSuffix
	}
	return name, " on loopback"
}

// summarizePostgres makes a table for each network.
func summarizePostgres(t *report.Tables, r suite.Result) {
	workload, network := splitNetwork(r.Workload)
	row := t.Row(r.Database+network, workload)
	for _, c := range r.Contenders {
		row.Set(headings[c], cell(r, c))
	}
}

// cell returns the throughput of a contender, its p99 in milliseconds, and its errors if it had any.
func cell(r suite.Result, contender string) string {
	text := fmt.Sprintf("%vx (%v)", r.Ratio(contender), r.P99(contender))
	if contender == r.Contenders[0] {
		text = fmt.Sprintf("%v (%v)", r.Rate(contender), r.P99(contender))
	}
	return text + errorsOf(r, contender)
}

// errorsOf returns the end of a cell: the number of a contender's errors, or nothing if it had none.
func errorsOf(r suite.Result, contender string) string {
	if n := r.Errors(contender); n > 0 {
		return fmt.Sprintf(", %d errors", n)
	}
	return ""
}

// summarizeSustained adds a column for each round, because the indexes grow from round to round.
func summarizeSustained(t *report.Tables, r suite.Result) {
	for round, bytes := range r.Count(service, "bytes") {
		t.Row("entries per account", r.Database+": WAL bytes per entry").Set(fmt.Sprint((round+1)*sustained.entries), report.Number(bytes))
	}
}

// summarize makes a table of throughput and a table of costs.
func (c *comparison) summarize(t *report.Tables, r suite.Result) {
	workload, network := splitNetwork(r.Workload)
	rates := t.Row("postings/s", workload+network)
	costs := "PostgreSQL " + c.version

	for _, name := range r.Contenders {
		if r.Workload == idle {
			t.Row(costs, idleStatements).Set(name, r.Count(name, idleStatements))
			t.Row(costs, "version").Set(name, versionOf(c.peers[name].Module))
			continue
		}

		rates.Set(name, fmt.Sprintf("%v (%v)%s", r.Rate(name), r.P99(name), errorsOf(r, name)))
		if network == remoteSuffix {
			t.Row(costs, "WAL bytes, "+workload).Set(name, r.Count(name, "bytes"))
		}
	}
}

// drawChart returns an SVG of the throughput of goferry and its peers.
func drawChart(results []suite.Result) []byte {
	peers := chart.Chart{
		Title:      "Postings per second on PostgreSQL, including their side effects",
		Ours:       []string{ours},
		LabelWidth: 68,
		Heading: func(r suite.Result) string {
			workload, network := splitNetwork(r.Workload)
			return workload + network
		},
	}
	return peers.Draw(slices.DeleteFunc(slices.Clone(results), func(r suite.Result) bool { return r.Workload == idle }))
}

// versionOf returns the version of a dependency of this program, or "" if it has no such dependency.
func versionOf(module string) string {
	if build, ok := debug.ReadBuildInfo(); ok {
		for _, dependency := range build.Deps {
			if dependency.Path == module {
				return dependency.Version
			}
		}
	}
	return ""
}
