package perrow

import (
	"github.com/goferry/goferry/bench/internal/suite"
)

// Both contenders of [Index] have the fastest settings, with which the index has its largest share of the work.
const (
	unindexed = "no index"
	indexed   = "index"
)

// Index measures what outbox.Store.CreateIndex costs the writers.
var Index = suite.Section{
	Name: "index", Rounds: 5, Window: Loads.Window, Summary: summarizeLoad,
	Suites: []suite.Suite{
		suiteOf("sqlite", "SQLite", startSQLite, loadsAt(0, "", []string{unindexed, indexed})...),
		suiteOf("postgres", "PostgreSQL", startPostgres, loadsAt(0, "", []string{unindexed, indexed})...),
	},
}
