package perrow

import (
	"slices"
	"time"

	"github.com/goferry/goferry/bench/internal/chart"
	"github.com/goferry/goferry/bench/internal/report"
	"github.com/goferry/goferry/bench/internal/suite"
)

// Loads compares an outbox, with and without WriteThrough, with one SQL transaction per entry, from a hot key down to a lone caller.
var Loads = suite.Section{
	Name: "outbox", Rounds: 5, Window: Section.Window, Summary: summarizeLoad, Chart: drawLoads,
	Suites: []suite.Suite{
		suiteOf("sqlite", "SQLite", startSQLite, loadsAt(0, "")...),
		suiteOf("postgres", "PostgreSQL", startPostgres, slices.Concat(loadsAt(0, ""), loadsAt(time.Millisecond, " at 1 ms"))...),
	},
}

func loadsAt(delay time.Duration, suffix string) []workload {
	contenders := []string{transaction, viaOutbox, writeThrough}
	return []workload{
		{"64 callers on one key" + suffix, 64, 1, delay, contenders},
		{"64 callers on 20 keys" + suffix, 64, 20, delay, contenders},
		{"64 callers on 2000 keys" + suffix, 64, 2000, delay, contenders},
		{"8 callers on 2000 keys" + suffix, 8, 2000, delay, contenders},
		{"one caller on 20 keys" + suffix, 1, 20, delay, contenders},
	}
}

func summarizeLoad(t *report.Tables, r suite.Result) { setRates(t, "entries/s", r.Title(), r) }

// drawLoads charts a hot key, many keys and a lone caller, on each database without a delay.
func drawLoads(results []suite.Result) []byte {
	charted := []string{"64 callers on one key", "64 callers on 2000 keys", "one caller on 20 keys"}
	isOmitted := func(r suite.Result) bool { return !slices.Contains(charted, r.Workload) }

	loads := chart.Chart{
		Title:      "Entries per second, each with a balance and a row",
		Ours:       []string{viaOutbox, writeThrough},
		LabelWidth: 90,
		Heading:    suite.Result.Title,
	}
	return loads.Draw(slices.DeleteFunc(slices.Clone(results), isOmitted))
}
