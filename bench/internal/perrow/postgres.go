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
	byHand := fastestByHand(r)
	for _, column := range []struct{ heading, contender string }{
		{oneStatement, oneStatement}, {transaction, transaction}, {"by hand", byHand}, {opened, opened},
	} {
		if r.Samples[column.contender] != nil {
			row.Set(column.heading, rateOf(r, column.contender))
		}
	}

	if r.Samples[oneStatement] != nil && r.Samples[byHand] != nil && r.Samples[opened] != nil {
		used := func(contender string) float64 { return r.Count(contender, serverTime).Median() }
		row.Set(serverTime, fmt.Sprintf("%.0f / %.0f / %.0f", used(oneStatement), used(byHand), used(opened)))
	}
}

// rateOf returns a contender's rate, with its pool if it is a baseline, and its failures if it had any.
func rateOf(r suite.Result, contender string) string {
	cell := r.Rate(contender).String()
	if baselines[contender] != nil {
		cell += fmt.Sprintf(" [%.0f]", r.Count(contender, suite.PoolSize).Median())
	}
	if r.Errors(contender) > 0 {
		cell += fmt.Sprintf(", %d failed", r.Errors(contender))
	}
	return cell
}

// fastestByHand returns the group commit with the highest median rate, or "" if none has run.
func fastestByHand(r suite.Result) (fastest string) {
	for _, way := range []string{alone, waiting, skipping} {
		if r.Samples[way] != nil && (fastest == "" || r.Rate(way).Median() > r.Rate(fastest).Median()) {
			fastest = way
		}
	}
	return fastest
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
