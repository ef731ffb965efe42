package perrow

import (
	"fmt"
	"slices"
	"time"

	"github.com/goferry/goferry/bench/internal/chart"
	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/report"
	"github.com/goferry/goferry/bench/internal/suite"
)

const onLoopback = "PostgreSQL on loopback"

// Postgres compares postgres.OpenTable with both baselines, in one process and in three. The program must call [ServeIfReplica].
var Postgres = suite.Section{
	Name: "postgresql", Rounds: 5, Window: load.Window{Warm: 150 * time.Millisecond, Measure: 600 * time.Millisecond},
	Summary: summarizePostgres, Chart: drawPostgres,
	Suites: []suite.Suite{
		replicaSuite("postgres", onLoopback, checkingHost(0),
			typedLoad(1, 64, 1), typedLoad(1, 64, 20), typedLoad(1, 64, 2000), typedLoad(1, 8, 2000), typedLoad(1, 1, 20),
			typedLoad(3, 64, 20), typedLoad(3, 64, 2000)),
		replicaSuite("postgres-1ms", "PostgreSQL at 1 ms", checkingHost(time.Millisecond),
			typedLoad(1, 8, 2000), typedLoad(1, 1, 20), typedLoad(3, 64, 20)),
	},
}

var chartedLoads = []replicaLoad{
	typedLoad(1, 64, 1), typedLoad(1, 64, 2000), typedLoad(1, 8, 2000),
	typedLoad(1, 1, 20), typedLoad(3, 64, 20), typedLoad(3, 64, 2000),
}

// typedLoad has the cache only for a single process, as the manual advises.
func typedLoad(processes, callers, keys int) replicaLoad {
	contenders := []string{oneStatement, transaction, sharedKeys}
	if processes == 1 {
		contenders = append(contenders, cached)
	}

	name := fmt.Sprintf("%s: %s on %s",
		counted(processes, "process", "processes"), counted(callers, "caller", "callers"), counted(keys, "key", "keys"))

	l := replicaLoad{name: name, callers: callers, keys: keys}
	for _, contender := range contenders {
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
}

func drawPostgres(results []suite.Result) []byte {
	var panels []suite.Result
	for _, r := range results {
		charted := slices.ContainsFunc(chartedLoads, func(l replicaLoad) bool { return l.name == r.Workload })
		if charted && r.Database == onLoopback {
			panels = append(panels, r)
		}
	}

	rates := chart.Chart{
		Title:      "Entries per second on a local PostgreSQL",
		Ours:       []string{sharedKeys, cached},
		Labels:     map[string]string{oneStatement: "one statement"},
		LabelWidth: 104,
		Heading:    func(r suite.Result) string { return r.Workload },
		OneScale:   true,
	}
	return rates.Draw(panels)
}
