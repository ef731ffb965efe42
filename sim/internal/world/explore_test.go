//go:build !race

// One goroutine runs at a time here, so the race detector would find nothing and cost a factor of five.

package world_test

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/goferry/goferry/sim/internal/explore"
	"github.com/goferry/goferry/sim/internal/store"
	"github.com/goferry/goferry/sim/internal/world"
)

// TestExplore has small worlds with the number of their histories, and with all situations that these
// are in. Another number says that something else may happen than before, or that other states are taken
// for one.
func TestExplore(t *testing.T) {
	t.Parallel()
	one, two, sweeper := world.Process{Name: "w1", Calls: []world.Call{world.Submit("k", "ab")}}, world.Process{Name: "w2", Calls: []world.Call{world.Submit("k", "bC")}}, world.Process{Name: "s", Calls: []world.Call{world.Resume("k"), world.Look("k")}}
	tests := []struct {
		s         world.Scenario
		histories float64
		runs      int // fewer where histories meet in one state
		seen      string
	}{
		{world.Scenario{Name: "a record and every fault", Retries: 1, Processes: []world.Process{one}, Limits: world.Limits{Faults: 1, Kinds: world.EveryFault}}, 13, 13, "answer committed, answer failed, answer projected, batch of more than one, commit answer lost, commit delayed, commit outage begins, commit panics, commit refused, late write refused, project answer lost, project delayed, project outage begins, project panics, project refused, projection exhausted, read fails, read panics, retries exhausted"},
		{world.Scenario{Name: "rows and every fault", Layout: world.Rows, Retries: 1, Processes: []world.Process{one}, Limits: world.Limits{Faults: 1, Kinds: world.EveryFault}}, 25, 25, "answer committed, answer failed, answer projected, batch answered in part, batch of more than one, clear answer lost, clear delayed, clear outage begins, clear panics, clear refused, commit answer lost, commit delayed, commit outage begins, commit panics, commit refused, late write landed, late write refused, missing fails, missing panics, projection exhausted, put answer lost, put delayed, put outage begins, put panics, put refused, read fails, read panics, retries exhausted"},
		{world.Scenario{Name: "two writers", Layout: world.LogOnly, Retries: 1, Processes: []world.Process{one, two}, Limits: world.Limits{Preemptions: explore.Unbounded}}, 6, 5, "answer committed, answer rejected, batch of more than one, commit conflict, replay found pending"},
		{world.Scenario{Name: "a writer and a sweeper", Layout: world.Rows, Processes: []world.Process{one, sweeper}, Limits: world.Limits{Preemptions: 1}}, 18, 18, "answer projected, batch of more than one, clear conflict"},
		{world.Scenario{Name: "a crash", Processes: []world.Process{one, sweeper}, Limits: world.Limits{Crashes: 1, Preemptions: 0}}, 15, 15, "answer projected, batch of more than one, crash at commit, crash at project, late write landed, late write refused"},
		{world.Scenario{Name: "a caller leaves", Retries: 1, Processes: []world.Process{one}, Limits: world.Limits{Cancels: 1, Preemptions: 0}}, 4, 4, "a caller left, answer committed, answer failed, answer projected, batch of more than one"},
		{world.Scenario{Name: "a watermark", Store: store.Rules{Marker: store.Watermark}, Retries: 1, Processes: []world.Process{one, two}, Limits: world.Limits{Preemptions: 1}}, 6, 6, "answer projected, answer rejected, batch of more than one, commit conflict, project conflict, replay found pending"},
		{world.Scenario{Name: "a broken row", Layout: world.Rows, Broken: []world.Broken{{Op: store.Put, Row: 1}}, Processes: []world.Process{one, sweeper}, Limits: world.Limits{Preemptions: 0}}, 3, 3, "answer committed, answer projected, batch answered in part, batch of more than one, put refused, resume left rows"},
		{world.Scenario{Name: "outages", Layout: world.Rows, Processes: []world.Process{one, sweeper}, Limits: world.Limits{Faults: 2, Kinds: world.Outage | world.Delay, Preemptions: 0}}, 211, 176, "answer committed, answer failed, answer projected, batch answered in part, batch of more than one, clear delayed, clear outage begins, clear refused, commit delayed, commit outage begins, late write landed, late write refused, projection exhausted, put delayed, put outage begins, put refused, resume failed, resume left rows, retries exhausted"},
	}
	for _, test := range tests {
		t.Run(test.s.Name, func(t *testing.T) {
			t.Parallel()
			for _, search := range []explore.Search{{}, {NoTable: true}} { // The table of states must lose nothing.
				r := world.Explore(test.s, search)
				if r.Failure != nil || r.Interleavings != test.histories || !r.Complete || !search.NoTable && r.Runs != test.runs {
					t.Errorf("%s, %+v: got %.0f interleavings in %d runs, want %.0f in %d and no failure: %v", test.s.Name, search, r.Interleavings, r.Runs, test.histories, test.runs, r.Failure)
				}
				if seen := strings.Join(slices.Sorted(maps.Keys(r.Coverage)), ", "); seen != test.seen {
					t.Errorf("%+v: got situations\n%s\nwant\n%s", search, seen, test.seen)
				}
			}
		})
	}
}
