package apitest_test

import (
	"flag"
	"iter"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/sim"
)

var calls int

// brokenSteps are tests that must fail: at is the subtest that fails, and says is a part of what it
// prints. TestStepLaws has a fault for every law.
var brokenSteps = []struct {
	name, at, says string
	test           func(*testing.T)
}{
	{"a clock", "a step depends on its record and input alone", "when the same inputs were folded again",
		withStep(after(func(s *Shelf, _ *int) { s.Parcels[0].Grams = time.Now().Year() })).Test},
	{"a package variable", "a step depends on its record and input alone", "when the same inputs were folded again",
		withStep(after(func(_ *Shelf, place *int) { calls++; *place = calls })).Test},
	{"a coin", "a step depends on its record and input alone", "when the same inputs were folded again",
		withStep(after(func(_ *Shelf, place *int) { *place = rand.IntN(2) })).Test},
	{"nothing accepted", "a step depends on its record and input alone", "so nothing was tested",
		withStep(func(s Shelf, _ Parcel) (Shelf, int, bool) { return s, 0, false }).Test},
	{"a map in place", "a step changes no record in place", "changed the record that it was given from map[",
		func(t *testing.T) {
			steps := sim.ForStep(Parcel.Ident, func(m map[string]Parcel, p Parcel) (map[string]Parcel, Parcel, bool) {
				if found, ok := m[p.ID]; ok {
					return m, found, false
				}
				if m == nil {
					m = map[string]Parcel{}
				}
				m[p.ID] = p
				return m, p, true
			})
			steps.Input = parcels
			steps.Log = func(m map[string]Parcel) []string { return slices.Collect(maps.Keys(m)) }
			steps.Test(t)
		}},
	{"rows of one identity", "a row belongs to one entry", "both have the identity",
		withRows(func(s Shelf, p Parcel) (string, Parcel) { return s.Parcels[0].ID, p }).Test},
	{"no fields", "", "sim: StepKit.Input is nil\n", sim.ForStep(Parcel.Ident, put).Test},
}

// withStep returns the kit of the shelf with another step.
func withStep(step func(Shelf, Parcel) (Shelf, int, bool)) *sim.StepKit[Parcel, string, Shelf, int] {
	steps := sim.ForStep(Parcel.Ident, step)
	steps.Input, steps.Log = parcels, Shelf.IDs
	return steps
}

// after returns put, with spoil called on what it returns for a new entry.
func after(spoil func(s *Shelf, place *int)) func(Shelf, Parcel) (Shelf, int, bool) {
	return func(s Shelf, p Parcel) (Shelf, int, bool) {
		s, place, changed := put(s, p)
		if changed {
			spoil(&s, &place)
		}
		return s, place, changed
	}
}

// withRows returns a kit in which row makes the row of each parcel, and the identity of that row.
func withRows(row func(Shelf, Parcel) (string, Parcel)) *sim.StepKit[Parcel, string, Shelf, int] {
	steps := withStep(put)
	steps.Rows = sim.RowsOf(func(s Shelf) iter.Seq2[string, Parcel] {
		return func(yield func(string, Parcel) bool) {
			for _, p := range s.Parcels {
				if !yield(row(s, p)) {
					return
				}
			}
		}
	})
	return steps
}

const breaksSteps = "GOFERRY_SIM_BREAKS_STEPS"

// TestBrokenSteps runs itself in another process. There every test must fail in the subtest of the
// law that its step breaks, and show how.
func TestBrokenSteps(t *testing.T) {
	const run = "=== RUN   TestBrokenSteps/"
	if os.Getenv(breaksSteps) != "" {
		assert.Must(t, flag.Set("rapid.checks", "100"))
		assert.Must(t, flag.Set("rapid.shrinktime", "1s")) // The texts are those of the smallest inputs, whatever the environment says.
		for _, s := range brokenSteps {
			t.Run(s.name, s.test)
		}
		return
	}
	t.Parallel()
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run=^TestBrokenSteps$")
	cmd.Env = append(os.Environ(), breaksSteps+"=yes")
	out, err := cmd.CombinedOutput()
	if err == nil {
		t.Errorf("no test failed:\n%s", out)
	}
	for _, s := range brokenSteps {
		path := strings.ReplaceAll(strings.TrimSuffix(s.name+"/"+s.at, "/"), " ", "_")
		_, said, _ := strings.Cut(string(out), run+path+"\n")
		said, _, _ = strings.Cut(said, run)
		if !strings.Contains(said, s.says) || !strings.Contains(string(out), "--- FAIL: TestBrokenSteps/"+path) {
			t.Errorf("%s: want %q to fail and to say %q, got:\n%s", s.name, s.at, s.says, said)
		}
	}
}
