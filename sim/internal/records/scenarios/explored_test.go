//go:build !race

package scenarios_test

import (
	"flag"
	"testing"

	"github.com/goferry/goferry/sim/internal/harness"
	"github.com/goferry/goferry/sim/internal/records"
)

var tables = flag.Bool("sim.tables", false, "with -sim.full: write what was explored into the documentation, which is compared otherwise")

var explored = harness.Table{Heading: "What was explored"}

// document checks that the documentation has the numbers of r, or writes them, with -sim.full only.
func document(t *testing.T, r records.Report) {
	t.Helper()
	if l := r.Scenario.Limits; *full {
		explored.Check(t, harness.Row{
			Name: r.Scenario.Name, Faults: l.Faults, Crashes: l.Crashes, Cancels: l.Cancels, Preemptions: l.Preemptions, Count: r.Count,
		}, *tables)
	}
}
