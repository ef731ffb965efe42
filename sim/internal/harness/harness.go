// Package harness is what the tests of the simulated worlds have in common.
package harness

import (
	"errors"
	"flag"
	"runtime/debug"
	"strconv"
	"testing"

	"go.uber.org/goleak"
	"pgregory.net/rapid"

	"github.com/goferry/goferry/sim/internal/explore"
)

// PerScenario is how many histories are made of one drawn scenario.
const PerScenario = 10

// Histories is how many random histories each simulation makes, from the flag -sim.histories.
var Histories int

// Main runs the tests of a package. It ends the process if one fails or leaves a goroutine behind.
func Main(m *testing.M, histories int) {
	flag.IntVar(&Histories, "sim.histories", histories, "how many random histories each simulation makes")
	flag.Parse()
	// rapid knows the number of checks by a flag only.
	if err := errors.Join(
		flag.Set("rapid.checks", strconv.Itoa((Histories+PerScenario-1)/PerScenario)),
		flag.Set("rapid.nofailfile", "true"),
	); err != nil {
		panic(err)
	}
	debug.SetGCPercent(400) // Every history makes garbage, and little of it lives.
	// A test that notices code which never ends leaves that code behind.
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("github.com/goferry/goferry/sim/internal/records.(*process).abandon"))
}

// Drawn returns the Chooser that draws from t.
func Drawn(t *rapid.T) explore.Chooser {
	return explore.Func(func(n int) int { return rapid.IntRange(0, n-1).Draw(t, "next") })
}

// Enough fails t unless as many histories were made as were asked for, because rapid stops early,
// and passes, when time runs out.
func Enough(t *testing.T, made, want int) {
	t.Helper()
	if testing.Short() {
		want /= 5 // That is what rapid does.
	}
	if made < want {
		t.Errorf("made %d histories, want %d", made, want)
	}
	t.Logf("%d histories", made)
}

// Search returns the bounds of an exploration: none, or with -short a number of runs. That is for
// those who break the code on purpose and want to know soon whether it is noticed.
func Search(short int) (s explore.Search) {
	if testing.Short() {
		s.MaxRuns = short
	}
	return s
}

// Explored fails t if an exploration has found a failure, or was stopped early without -short.
func Explored[Trace any](t *testing.T, c explore.Count, failure *Trace) {
	t.Helper()
	if failure != nil {
		t.Fatal(failure)
	}
	if !c.Complete && !testing.Short() {
		t.Fatal("the exploration is incomplete")
	}
}
