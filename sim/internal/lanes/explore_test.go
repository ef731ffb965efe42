//go:build !race

// One goroutine runs at a time here, so the race detector would find nothing and cost a factor of five.

package lanes_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/sim/internal/explore"
	"github.com/goferry/goferry/sim/internal/harness"
	"github.com/goferry/goferry/sim/internal/lanes"
)

// TestExplore compares the explorations of small scenarios with testdata/explored.txt.
func TestExplore(t *testing.T) {
	t.Parallel()
	const ms, all = time.Millisecond, explore.Unbounded
	tests := []lanes.Scenario{
		{Name: "two processes and a view", Retries: 1, Callers: lanes.Callers("p k a", "q k b"), Limits: lanes.Limits{Preemptions: 1}},
		{Name: "two processes and a view, in any order", Retries: 1, Callers: lanes.Callers("p k a", "q k b"), Limits: lanes.Limits{Preemptions: all}},
		{Name: "two processes, and a caller leaves", LogOnly: true, Retries: 1, Callers: lanes.Callers("p k a", "q k b"), Limits: lanes.Limits{Cancels: 1, Preemptions: 2}},
		{Name: "two processes, a close and time", LogOnly: true, Callers: lanes.Callers("p k a", "q l b"), Limits: lanes.Limits{Closes: 1, Ticks: 1, Preemptions: 0}},
		{Name: "every fault", Callers: lanes.Callers("p k a", "p k b"), Limits: lanes.Limits{Faults: 1, Kinds: lanes.EveryFault, Preemptions: 0}},
		{Name: "a caller leaves, a close", LogOnly: true, Callers: lanes.Callers("p k a", "p k b"), Limits: lanes.Limits{Cancels: 1, Closes: 1, Preemptions: all}},
		{Name: "a linger", LogOnly: true, Callers: lanes.Callers("p k a", "p k b"), Config: ferry.Config{Linger: 7 * ms, MaxBatch: 2},
			Limits: lanes.Limits{Ticks: 1, Closes: 1, Preemptions: 0}},
		{Name: "a linger and small bounds", LogOnly: true, Callers: lanes.Callers("p k a", "p k b", "p l c"), Config: ferry.Config{Linger: 7 * ms, MaxQueued: 3, MaxQueuedPerKey: 2},
			Limits: lanes.Limits{Preemptions: 0}},
		{Name: "a pause", LogOnly: true, Callers: lanes.Callers("p k a", "p l b"), Retries: 1, Pause: 7 * ms, Config: ferry.Config{MaxInFlight: 1},
			Limits: lanes.Limits{Faults: 1, Kinds: lanes.Refuse, Ticks: 1, Preemptions: all}},
		{Name: "refused at a bound", LogOnly: true, Callers: lanes.Callers("p k a", "p k b", "p k c"), Config: ferry.Config{MaxQueued: 2, MaxQueuedPerKey: 1},
			Limits: lanes.Limits{Preemptions: all}},
		{Name: "waiting for room", LogOnly: true, Callers: lanes.Callers("p k a", "p k b", "p k c"), Config: ferry.Config{MaxQueued: 2, MaxQueuedPerKey: 1, Overflow: ferry.WaitUpTo(7 * ms)},
			Limits: lanes.Limits{Ticks: 1, Preemptions: 0}},
		{Name: "calls that do not return", Callers: lanes.Callers("p k a", "p k b"), Config: ferry.Config{BatchTimeout: 7 * ms, CancelGrace: 2 * ms},
			Limits: lanes.Limits{Ticks: 2, Preemptions: 0}},
	}
	var summaries []string
	for _, s := range tests {
		summaries = append(summaries, harness.BothWays(t, s.Name, func(search explore.Search) (explore.Count, explore.Coverage) {
			var r lanes.Report
			synctest.Test(t, func(*testing.T) { r = lanes.Explore(s, search) })
			harness.Explored(t, r.Count, r.Failure)
			return r.Count, r.Coverage
		}))
	}
	harness.Golden(t, summaries)
}
