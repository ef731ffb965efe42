//go:build !race

// Exhaustive exploration takes one step at a time, so the race detector would find little and cost
// a factor of five.

package scenarios_test

import (
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/sim/internal/explore"
	"github.com/goferry/goferry/sim/internal/lanes"
)

// A call of a warm-up takes a tick of 10 ms, so a lane waits for 1.25 ms after it.
const (
	gatherBelow = 250 * ms
	shortLinger = 503 * time.Microsecond
	longLinger  = 7*ms + 11*time.Microsecond
)

var (
	// twoGroups leaves one worker in a call and one queued. The lane gathers for the first time after that call.
	twoGroups = lanes.WarmUp{Workers: 2, Calls: 4}

	// oneGroup leaves both workers in a call.
	oneGroup = lanes.WarmUp{Workers: 2, Calls: 5}
)

// gatherInstances are small worlds in which the lane of k is about to gather. An input z is that of
// the warm-up. Once it is in the log it needs no commit, which keeps an exploration small.
func gatherInstances() []lanes.Scenario {
	one := lanes.Callers("p k a")
	two := lanes.Callers("p k a", "p k b")
	three := lanes.Callers("p k a", "p k b", "p k c")
	twoKeys := lanes.Callers("p k a", "p l b", "p l c")

	// While b is out and c is queued, no bound is reached, and yet a does not fit.
	heavy := lanes.Callers("p k a", "p l b", "p l c")
	heavy[0].Weight = 2
	heavy[2].Weight = 2

	all := []lanes.Scenario{
		{Name: "switched off", WarmUp: oneGroup, Callers: two,
			Limits: lanes.Limits{Ticks: 1}},
		{Name: "callers come back, or time passes", WarmUp: oneGroup, Callers: three,
			Config: ferry.Config{GatherBelow: gatherBelow},
			Limits: lanes.Limits{Ticks: 1, Moments: 2}},
		{Name: "callers leave", WarmUp: oneGroup, Callers: two,
			Config: ferry.Config{GatherBelow: gatherBelow},
			Limits: lanes.Limits{Moments: 1, Cancels: 2}},
		stayingAway(),
		{Name: "a full batch", WarmUp: oneGroup, Callers: three,
			Config: ferry.Config{GatherBelow: gatherBelow, MaxBatch: 2},
			Limits: lanes.Limits{Ticks: 1}},
		{Name: "the key's bound", WarmUp: oneGroup, Callers: three,
			Config: ferry.Config{GatherBelow: gatherBelow, MaxQueuedPerKey: 2},
			Limits: lanes.Limits{Ticks: 1}},
		{Name: "the shared bound", WarmUp: oneGroup, Callers: lanes.Callers("p k a", "p l z", "p l z", "p l z"),
			Config: ferry.Config{GatherBelow: gatherBelow, MaxQueued: 2, MaxQueuedPerKey: 2}},
		{Name: "waiting for room", WarmUp: oneGroup, Callers: lanes.Callers("p k a", "p l z", "p l z", "p l z"),
			Config: ferry.Config{GatherBelow: gatherBelow, MaxQueued: 2, MaxQueuedPerKey: 2, Overflow: ferry.Wait}},
		{Name: "a heavy input is refused", WarmUp: oneGroup, Callers: heavy,
			Config: ferry.Config{GatherBelow: gatherBelow, MaxQueuedWeight: 3}},
		{Name: "a heavy input waits for room", WarmUp: oneGroup, Callers: heavy,
			Config: ferry.Config{GatherBelow: gatherBelow, MaxQueuedWeight: 3, Overflow: ferry.Wait}},
		{Name: "one slot", WarmUp: twoGroups, Callers: twoKeys,
			Config: ferry.Config{GatherBelow: gatherBelow, MaxInFlight: 1},
			Limits: lanes.Limits{Ticks: 1}},
		{Name: "a short linger", WarmUp: oneGroup, Callers: two,
			Config: ferry.Config{GatherBelow: gatherBelow, Linger: shortLinger},
			Limits: lanes.Limits{Moments: 2, Cancels: 1}},
		{Name: "a long linger", WarmUp: oneGroup, Callers: two,
			Config: ferry.Config{GatherBelow: gatherBelow, Linger: longLinger},
			Limits: lanes.Limits{Ticks: 1, Closes: 1}},
		{Name: "a failed call", WarmUp: twoGroups, Callers: one,
			Config: ferry.Config{GatherBelow: gatherBelow},
			Limits: lanes.Limits{Ticks: 1, Faults: 1, Kinds: lanes.EveryFault}},
		{Name: "a call of GatherBelow", WarmUp: twoGroups, Callers: one,
			Config: ferry.Config{GatherBelow: 20 * ms},
			Limits: lanes.Limits{Ticks: 1}},
		{Name: "a call of a quarter of BatchTimeout", WarmUp: twoGroups, Callers: one,
			Config: ferry.Config{GatherBelow: gatherBelow, BatchTimeout: 80 * ms},
			Limits: lanes.Limits{Ticks: 1}},
		{Name: "a close", WarmUp: oneGroup, Callers: two,
			Config: ferry.Config{GatherBelow: gatherBelow},
			Limits: lanes.Limits{Moments: 1, Closes: 1}},
	}

	for i := range all {
		all[i].LogOnly = true
		all[i].Limits.Preemptions = explore.Unbounded
	}
	return all
}

// stayingAway has enough time and callers for three calls whose callers do not come back.
func stayingAway() lanes.Scenario {
	return lanes.Scenario{
		Name:    "callers stay away",
		LogOnly: true,
		WarmUp:  lanes.WarmUp{Workers: 2, Calls: 6},
		Callers: lanes.Callers("p k z", "p k z", "p k z", "p k z"),
		Config:  ferry.Config{GatherBelow: gatherBelow},
		Limits:  lanes.Limits{Ticks: 3, Preemptions: explore.Unbounded},
	}
}

// TestGathering explores every instance. With -short it makes a fixed sample of their histories,
// because an exploration that is stopped early varies only the last steps.
func TestGathering(t *testing.T) {
	t.Parallel()
	seen := explore.Coverage{}
	all := gatherInstances()
	passed := 0 // The coverage says nothing if an instance has failed or was not selected.

	for _, s := range all {
		t.Run(s.Name, func(t *testing.T) {
			if testing.Short() {
				sample(t, s, seen)
			} else {
				seen.Add(checkAll(t, s).Coverage)
			}
			passed++
		})
	}

	if testing.Short() {
		stayAway(t, seen)
	}
	if unseen := seen.Unseen(lanes.GatherSituations()); len(unseen) > 0 && passed == len(all) {
		t.Errorf("never seen: %q", unseen)
	}
}

// stayAway makes a history that a sample is unlikely to have: each input arrives during a call, and none after it.
func stayAway(t *testing.T, seen explore.Coverage) {
	t.Helper()
	script := explore.Script(slices.Repeat([]string{"p's caller k z arrives", "p read k", "time passes"}, 4))

	synctest.Test(t, func(t *testing.T) {
		if trace := lanes.Run(stayingAway(), &script, seen); trace.Violation != nil {
			t.Fatal(trace)
		}
	})
}

// sample makes the same random histories of s in every run.
func sample(t *testing.T, s lanes.Scenario, seen explore.Coverage) {
	t.Helper()
	const histories = 100
	random := rand.New(rand.NewPCG(1, 1))
	choose := explore.Func(func(n int) int { return random.IntN(n) })

	synctest.Test(t, func(t *testing.T) {
		for range histories {
			if trace := lanes.Run(s, choose, seen); trace.Violation != nil {
				t.Fatal(trace)
			}
		}
	})
}
