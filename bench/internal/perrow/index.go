package perrow

import (
	"time"

	"github.com/goferry/goferry/bench/internal/load"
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
	Name: "index", Rounds: 5, Window: load.Window{Warm: 150 * time.Millisecond, Measure: 750 * time.Millisecond},
	Summary: summarizeIndex, Page: report.Readme,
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
