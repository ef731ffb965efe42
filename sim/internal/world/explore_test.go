//go:build !race

// One goroutine runs at a time here, so the race detector would find nothing and cost a factor of five.

package world_test

import (
	"testing"

	"github.com/goferry/goferry/sim/internal/explore"
	"github.com/goferry/goferry/sim/internal/harness"
	"github.com/goferry/goferry/sim/internal/store"
	"github.com/goferry/goferry/sim/internal/world"
)

// TestExplore compares the explorations of small scenarios with testdata/explored.txt.
func TestExplore(t *testing.T) {
	t.Parallel()
	one, two, sweeper := world.Process{Name: "w1", Calls: []world.Call{world.Submit("k", "ab")}}, world.Process{Name: "w2", Calls: []world.Call{world.Submit("k", "bC")}}, world.Process{Name: "s", Calls: []world.Call{world.Resume("k"), world.Look("k")}}
	tests := []world.Scenario{
		{Name: "a record and every fault", Retries: 1, Processes: []world.Process{one}, Limits: world.Limits{Faults: 1, Kinds: world.EveryFault}},
		{Name: "rows and every fault", Layout: world.Rows, Retries: 1, Processes: []world.Process{one}, Limits: world.Limits{Faults: 1, Kinds: world.EveryFault}},
		{Name: "two writers", Layout: world.LogOnly, Retries: 1, Processes: []world.Process{one, two}, Limits: world.Limits{Preemptions: explore.Unbounded}},
		{Name: "a writer and a sweeper", Layout: world.Rows, Processes: []world.Process{one, sweeper}, Limits: world.Limits{Preemptions: 1}},
		{Name: "a crash", Processes: []world.Process{one, sweeper}, Limits: world.Limits{Crashes: 1, Preemptions: 0}},
		{Name: "a caller leaves", Retries: 1, Processes: []world.Process{one}, Limits: world.Limits{Cancels: 1, Preemptions: 0}},
		{Name: "a watermark", Store: store.Rules{Marker: store.Watermark}, Retries: 1, Processes: []world.Process{one, two}, Limits: world.Limits{Preemptions: 1}},
		{Name: "a broken row", Layout: world.Rows, Broken: []world.Broken{{Op: store.Put, Row: 1}}, Processes: []world.Process{one, sweeper}, Limits: world.Limits{Preemptions: 0}},
		{Name: "outages", Layout: world.Rows, Processes: []world.Process{one, sweeper}, Limits: world.Limits{Faults: 2, Kinds: world.Outage | world.Delay, Preemptions: 0}},
	}
	for _, layout := range []world.Layout{world.LogOnly, world.WholeRecord, world.Rows} {
		tests = append(tests, world.Scenario{Name: "two writers and a delay: " + layout.String(), Layout: layout, Retries: 1,
			Processes: []world.Process{{Name: "w1", Calls: []world.Call{world.Submit("k", "a")}}, {Name: "w2", Calls: []world.Call{world.Submit("k", "b")}}},
			Limits:    world.Limits{Faults: 1, Kinds: world.Delay, Preemptions: 2}})
	}
	var summaries []string
	for _, s := range tests {
		summaries = append(summaries, harness.BothWays(t, s.Name, func(search explore.Search) (explore.Count, explore.Coverage) {
			r := world.Explore(s, search)
			harness.Explored(t, r.Count, r.Failure)
			return r.Count, r.Coverage
		}))
	}
	harness.Golden(t, summaries)
}
