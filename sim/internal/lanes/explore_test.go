//go:build !race

// One goroutine runs at a time here, so the race detector would find nothing and cost a factor of five.

package lanes_test

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/sim/internal/explore"
	"github.com/goferry/goferry/sim/internal/lanes"
)

// TestExplore has small worlds with the number of their histories, and with all situations that these
// are in. Another number says that something else may happen than before, or that other states are taken
// for one.
func TestExplore(t *testing.T) {
	t.Parallel()
	const ms, all = time.Millisecond, explore.Unbounded
	tests := []struct {
		s         lanes.Scenario
		histories float64
		runs      int // fewer where histories meet in one state
		seen      string
	}{
		{lanes.Scenario{Name: "two processes and a view", Retries: 1, Callers: lanes.Callers("p k a", "q k b"), Limits: lanes.Limits{Preemptions: 1}}, 8, 8, "a call returned, conflict in p, conflict in q"},
		{lanes.Scenario{Name: "two processes and a view, in any order", Retries: 1, Callers: lanes.Callers("p k a", "q k b"), Limits: lanes.Limits{Preemptions: all}}, 134, 34, "a call returned, conflict in p, conflict in q"},
		{lanes.Scenario{Name: "two processes, and a caller leaves", LogOnly: true, Retries: 1, Callers: lanes.Callers("p k a", "q k b"), Limits: lanes.Limits{Cancels: 1, Preemptions: 2}}, 118, 96, "a call returned, conflict in p, conflict in q, unknown after leaving in flight"},
		{lanes.Scenario{Name: "two processes, a close and time", LogOnly: true, Callers: lanes.Callers("p k a", "q l b"), Limits: lanes.Limits{Closes: 1, Ticks: 1, Preemptions: 0}}, 234, 234, "a call returned"},
		{lanes.Scenario{Name: "every fault", Callers: lanes.Callers("p k a", "p k b"), Limits: lanes.Limits{Faults: 1, Kinds: lanes.EveryFault, Preemptions: 0}}, 85, 85, "a call ended its goroutine, a call panicked, a call returned, an answer after a defect, commit answer lost, commit ends its goroutine, commit panics, commit refused, project answer lost, project ends its goroutine, project panics, project refused, read ends its goroutine, read panics, read refused"},
		{lanes.Scenario{Name: "a caller leaves, a close", LogOnly: true, Callers: lanes.Callers("p k a", "p k b"), Limits: lanes.Limits{Cancels: 1, Closes: 1, Preemptions: all}}, 314, 314, "a call returned, close with one out and one queued, not sent at close, unknown after leaving in flight, withdrawn"},
		{lanes.Scenario{Name: "a linger", LogOnly: true, Callers: lanes.Callers("p k a", "p k b"), Config: ferry.Config{Linger: 7 * ms, MaxBatch: 2},
			Limits: lanes.Limits{Ticks: 1, Closes: 1, Preemptions: 0}}, 127, 127, "a call returned, batch of more than one, close with one out and one queued, linger ended by a full batch, linger ended by close, linger ended by time, not sent at close"},
		{lanes.Scenario{Name: "a linger and small bounds", LogOnly: true, Callers: lanes.Callers("p k a", "p k b", "p l c"), Config: ferry.Config{Linger: 7 * ms, MaxQueued: 3, MaxQueuedPerKey: 2},
			Limits: lanes.Limits{Preemptions: 0}}, 15, 15, "a call returned, batch of more than one, linger ended by the key's bound, linger ended by the shared bound, linger ended by time"},
		{lanes.Scenario{Name: "a pause", LogOnly: true, Callers: lanes.Callers("p k a", "p l b"), Retries: 1, Pause: 7 * ms, Config: ferry.Config{MaxInFlight: 1},
			Limits: lanes.Limits{Faults: 1, Kinds: lanes.Refuse, Ticks: 1, Preemptions: all}}, 194, 194, "a call returned, commit refused, paused, read refused, waited for a slot after a pause"},
		{lanes.Scenario{Name: "refused at a bound", LogOnly: true, Callers: lanes.Callers("p k a", "p k b", "p k c"), Config: ferry.Config{MaxQueued: 2, MaxQueuedPerKey: 1},
			Limits: lanes.Limits{Preemptions: all}}, 12, 12, "a call returned, overloaded"},
		{lanes.Scenario{Name: "waiting for room", LogOnly: true, Callers: lanes.Callers("p k a", "p k b", "p k c"), Config: ferry.Config{MaxQueued: 2, MaxQueuedPerKey: 1, Overflow: ferry.WaitUpTo(7 * ms)},
			Limits: lanes.Limits{Ticks: 1, Preemptions: 0}}, 120, 120, "a call returned, out of patience, waited for room"},
		{lanes.Scenario{Name: "calls that do not return", Callers: lanes.Callers("p k a", "p k b"), Config: ferry.Config{BatchTimeout: 7 * ms, CancelGrace: 2 * ms},
			Limits: lanes.Limits{Ticks: 2, Preemptions: 0}}, 132, 132, "a call returned, answered for a projection that is still out, still out"},
	}
	for _, test := range tests {
		t.Run(test.s.Name, func(t *testing.T) {
			t.Parallel()
			searches := []explore.Search{{}}
			if test.runs < int(test.histories) {
				searches = append(searches, explore.Search{NoTable: true}) // The table of states must lose nothing.
			}
			for _, search := range searches {
				var r lanes.Report
				synctest.Test(t, func(*testing.T) { r = lanes.Explore(test.s, search) })
				if r.Failure != nil || r.Interleavings != test.histories || !r.Complete || !search.NoTable && r.Runs != test.runs {
					t.Errorf("%+v: got %.0f interleavings in %d runs, want %.0f in %d and no failure: %v", search, r.Interleavings, r.Runs, test.histories, test.runs, r.Failure)
				}
				if seen := strings.Join(slices.Sorted(maps.Keys(r.Coverage)), ", "); seen != test.seen {
					t.Errorf("%+v: got situations\n%s\nwant\n%s", search, seen, test.seen)
				}
			}
		})
	}
}
