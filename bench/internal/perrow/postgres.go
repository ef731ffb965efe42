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

// Postgres compares outbox.Open on postgres.OpenTable with both baselines, and with two configurations that are wired by hand.
// The program must call [ServeIfReplica].
var Postgres = suite.Section{
	Name: "postgresql", Rounds: 11, Window: load.Window{Warm: 150 * time.Millisecond, Measure: 600 * time.Millisecond},
	Summary: summarizePostgres, Chart: drawPostgres,
	Suites: []suite.Suite{
		replicaSuite("postgres", onLoopback, checkingHost(0),
			typedLoad(1, 64, 1), typedLoad(1, 64, 20), typedLoad(1, 64, 2000), typedLoad(1, 8, 2000), typedLoad(1, 1, 20),
			typedLoad(2, 64, 20), typedLoad(3, 64, 1), typedLoad(3, 64, 20), typedLoad(3, 64, 2000)),
		replicaSuite("postgres-1ms", "PostgreSQL at 1 ms", checkingHost(time.Millisecond),
			typedLoad(1, 64, 1), typedLoad(1, 8, 2000), typedLoad(1, 1, 20), typedLoad(3, 64, 20)),
	},
}

func typedLoad(processes, callers, keys int) replicaLoad {
	name := fmt.Sprintf("%s: %s on %s",
		counted(processes, "process", "processes"), counted(callers, "caller", "callers"), counted(keys, "key", "keys"))

	l := replicaLoad{name: name, callers: callers, keys: keys}
	for _, contender := range []string{oneStatement, transaction, opened, sharedKeys, cached} {
		l.deployments = append(l.deployments, deployment{name: contender, contender: contender, processes: processes})
	}
	return l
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

	if r.Samples[opened] != nil && r.Samples[sharedKeys] != nil && r.Samples[cached] != nil {
		row.Set("Open/better", fmt.Sprintf("%vx", r.RatioTo(opened, betterByHand(r))))
	}
}

func betterByHand(r suite.Result) string {
	if r.Rate(cached).Median() > r.Rate(sharedKeys).Median() {
		return cached
	}
	return sharedKeys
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
