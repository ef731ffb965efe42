package perrow

import (
	"fmt"
	"strings"
	"time"

	"github.com/goferry/goferry/bench/internal/chart"
	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/report"
	"github.com/goferry/goferry/bench/internal/suite"
)

const onLoopback = "PostgreSQL on loopback"

// Postgres compares outbox.Open on postgres.OpenTable with both baselines, and with a hand-written group commit.
// The program must call [ServeIfReplica].
var Postgres = suite.Section{
	Name: "postgresql", Rounds: 11, Window: load.Window{Warm: 150 * time.Millisecond, Measure: 600 * time.Millisecond},
	Summary: summarizePostgres, Chart: drawPostgres,
	Suites: []suite.Suite{
		replicaSuite("postgres", onLoopback, 0, []replicaLoad{
			{processes: 1, callers: 64, keys: 1},
			{processes: 1, callers: 64, keys: 20},
			{processes: 1, callers: 64, keys: 2000},
			{processes: 1, callers: 8, keys: 2000},
			{processes: 1, callers: 1, keys: 20},
			{processes: 2, callers: 64, keys: 20},
			{processes: 3, callers: 64, keys: 1},
			{processes: 3, callers: 64, keys: 20},
			{processes: 3, callers: 64, keys: 2000},
		}),
		replicaSuite("postgres-1ms", "PostgreSQL at 1 ms", time.Millisecond, []replicaLoad{
			{processes: 1, callers: 64, keys: 1},
			{processes: 1, callers: 8, keys: 2000},
			{processes: 1, callers: 1, keys: 20},
			{processes: 3, callers: 64, keys: 20},
		}),
	},
}

// summarizePostgres gives rates instead of ratios, because there are two baselines.
func summarizePostgres(t *report.Tables, r suite.Result) {
	row := t.Row(r.Database, r.Workload)
	for _, c := range r.Contenders {
		cell := r.Rate(c).String()
		if baselines[c] != nil {
			cell += fmt.Sprintf(" [%.0f]", r.Count(c, suite.PoolSize).Median())
		}
		if r.Errors(c) > 0 {
			cell += fmt.Sprintf(", %d failed", r.Errors(c))
		}
		row.Set(c, cell)
	}

	for _, c := range []string{oneStatement, opened} {
		if r.Samples[c] != nil {
			row.Set(c+": server µs", r.Count(c, serverTime))
		}
	}
}

// drawPostgres divides the published rates, so that a reader can check the chart against the table.
func drawPostgres(results []suite.Result) []byte {
	var groups []chart.Group
	for _, r := range results {
		if r.Database != onLoopback {
			continue
		}

		processes, callers, _ := strings.Cut(r.Workload, ": ")
		rate := r.Rate(opened).Median()
		groups = append(groups, chart.Group{Heading: callers, Detail: "in " + processes, Bars: [2]chart.Bar{
			{Label: "goferry vs. a transaction", Ratio: rate / r.Rate(transaction).Median()},
			{Label: "goferry vs. one statement", Ratio: rate / r.Rate(oneStatement).Median()},
		}})
	}
	return chart.Ratios("Throughput on a local PostgreSQL, relative to plain SQL for each input", groups)
}
