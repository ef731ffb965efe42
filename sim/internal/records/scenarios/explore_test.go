//go:build !race

// Exhaustive exploration has one goroutine running at a time, so the race detector would find
// nothing and cost a factor of five.

package scenarios_test

import (
	"sync"
	"testing"

	"github.com/goferry/goferry/sim/internal/explore"
	"github.com/goferry/goferry/sim/internal/harness"
	"github.com/goferry/goferry/sim/internal/records"
	"github.com/goferry/goferry/sim/internal/store"
)

// instances are small worlds of one layout. Each is explored with every interleaving of up to its
// preemptions.
func instances(s records.Scenario) []records.Scenario {
	make := func(name string, retries int, l records.Limits, processes ...records.Process) records.Scenario {
		i := s
		i.Name += ": " + name
		i.Retries, i.Limits, i.Processes = retries, l, processes
		if s.Layout == records.LogOnly {
			i.Processes = processes[:2]
		}
		return i
	}
	return []records.Scenario{
		make("one call each, a fault and a crash", 1,
			records.Limits{Faults: 1, Kinds: usual, Crashes: 1, Preemptions: 3},
			writer("w1", "a"), writer("w2", "b"), sweeper("s", 1)),
		make("a batch of two, one of three with a rejected input", 1,
			records.Limits{Faults: 1, Kinds: usual, Preemptions: 3},
			writer("w1", "ab"), writer("w2", "cDe"), sweeper("s", 1)),
		make("no retries, two faults", 0,
			records.Limits{Faults: 2, Kinds: usual, Preemptions: 3},
			writer("w1", "a"), writer("w2", "b"), sweeper("s", 1)),
		make("replays, a fault and a crash", 1,
			records.Limits{Faults: 1, Kinds: usual, Crashes: 1, Preemptions: 3},
			writer("w1", "a", "a"), writer("w2", "aa"), sweeper("s", 1)),
		make("two calls each, a fault", 1,
			records.Limits{Faults: 1, Kinds: usual, Preemptions: 3},
			writer("w1", "a", "b"), writer("w2", "c", "d"), sweeper("s", 1)),
		make("every kind of fault", 1,
			records.Limits{Faults: 1, Kinds: records.EveryFault, Preemptions: 3},
			writer("w1", "a"), writer("w2", "b"), sweeper("s", 1)),
		make("a caller leaves", 1,
			records.Limits{Cancels: 1, Faults: 1, Kinds: usual, Preemptions: 3},
			writer("w1", "a"), writer("w2", "ab"), sweeper("s", 1)),
	}
}

func worlds() []records.Scenario {
	return []records.Scenario{
		flags(records.LogOnly), flags(records.WholeRecord), watermarks(records.WholeRecord), flags(records.Rows), watermarks(records.Rows),
	}
}

// TestExplore explores every instance of every world. With -short each exploration is stopped
// early: that is for those who break the code on purpose and want to know soon whether it is
// noticed.
func TestExplore(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	seen := map[records.Layout]explore.Coverage{records.LogOnly: {}, records.WholeRecord: {}, records.Rows: {}}
	t.Run("instances", func(t *testing.T) {
		for _, w := range worlds() {
			for _, s := range instances(w) {
				t.Run(s.Name, func(t *testing.T) {
					t.Parallel()
					r := checkAll(t, s)
					mu.Lock()
					defer mu.Unlock()
					seen[s.Layout].Add(r.Coverage)
				})
			}
		}
	})
	if testing.Short() {
		return
	}
	for layout, coverage := range seen {
		if unseen := coverage.Unseen(records.Situations(layout)); len(unseen) > 0 {
			t.Errorf("%v: never seen: %q", layout, unseen)
		}
	}
}

// TestExploreFull has two writers with one call each and with two, a sweeper and a fault. With
// -sim.full there is no bound on preemptions, but for two calls each with rows, which have three: a
// call of theirs has twice as many operations, and without a bound 4,000,000 runs were not the end
// of it.
func TestExploreFull(t *testing.T) {
	t.Parallel()
	for _, s := range worlds() {
		s.Retries = 1
		s.Limits = records.Limits{Faults: 1, Kinds: records.Delay, Preemptions: 1}
		one, two := s, s
		one.Name += ": one call each, a sweeper, a fault"
		two.Name += ": two calls each, a sweeper, a fault"
		one.Processes = []records.Process{writer("w1", "a"), writer("w2", "b")}
		two.Processes = []records.Process{writer("w1", "a", "b"), writer("w2", "c", "d")}
		if s.Layout != records.LogOnly {
			one.Processes = append(one.Processes, sweeper("s", 1))
			two.Processes = append(two.Processes, sweeper("s", 1))
		}
		if *full {
			one.Limits.Preemptions, two.Limits.Preemptions = explore.Unbounded, explore.Unbounded
		}
		if *full && s.Layout == records.Rows {
			two.Limits.Preemptions = 3
		}
		for _, s := range []records.Scenario{one, two} {
			t.Run(s.Name, func(t *testing.T) {
				t.Parallel()
				checkAll(t, s)
			})
		}
	}
}

// TestPartialHeal has an operation that the store always refuses. Everything else must be finished
// all the same.
func TestPartialHeal(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name   string
		layout records.Layout
		broken records.Broken
	}{
		{"a row", records.Rows, records.Broken{Op: store.Put, Row: 0}},
		{"a clear", records.Rows, records.Broken{Op: store.Clear, Key: "k"}},
		{"the rows of a key", records.Rows, records.Broken{Op: store.Missing, Key: "k"}},
		{"the view of a key", records.WholeRecord, records.Broken{Op: store.Project, Key: "k"}},
		{"a key", records.WholeRecord, records.Broken{Op: store.Read, Key: "k"}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			checkAll(t, records.Scenario{
				Name:   "permanent error: " + test.name,
				Layout: test.layout,
				Broken: []records.Broken{test.broken},
				Limits: records.Limits{Faults: 1, Kinds: usual, Crashes: 1, Preemptions: 1},
				Processes: []records.Process{
					{Name: "w1", Calls: []records.Call{records.Submit("k", "ab"), records.Submit("l", "a")}},
					{Name: "w2", Calls: []records.Call{records.Submit("l", "bc")}},
					{Name: "s", Calls: []records.Call{records.Resume("k"), records.Resume("l")}},
				},
			})
		})
	}
}

func checkAll(t *testing.T, s records.Scenario) records.Report {
	t.Helper()
	r := records.Explore(s, harness.Search(4_000))
	t.Log(r)
	harness.Explored(t, r.Count, r.Failure)
	return r
}
