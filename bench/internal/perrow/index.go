package perrow

import (
	"github.com/goferry/goferry/bench/internal/report"
	"github.com/goferry/goferry/bench/internal/suite"
)

// Both contenders of [Index] have the fastest settings, with which the index has its largest share of the work.
const (
	unindexed = "no index"
	indexed   = "index"
)

// Index measures what outbox.Store.CreateIndex costs the writers.
var Index = suite.Section{
	Name: "index", Rounds: 5, Window: Loads.Window, Summary: summarizeIndex,
	Suites: []suite.Suite{
		suiteOf("sqlite", "SQLite", startSQLite, loadsAt(0, "", []string{unindexed, indexed})...),
		suiteOf("postgres", "PostgreSQL", startPostgres, loadsAt(0, "", []string{unindexed, indexed})...),
	},
}

// summarizeIndex leaves out the rates without the index, because [Loads] publishes those.
func summarizeIndex(t *report.Tables, r suite.Result) {
	for _, contender := range r.Contenders[1:] {
		t.Row("relative throughput with the index", r.Workload).Set(r.Database, r.Ratio(contender).String()+"x")
	}
}
