//go:build !race

// One goroutine runs at a time here, so the race detector would find nothing and cost a factor of five.

package records_test

import (
	"testing"

	"github.com/goferry/goferry/sim/internal/explore"
	"github.com/goferry/goferry/sim/internal/harness"
	"github.com/goferry/goferry/sim/internal/records"
	"github.com/goferry/goferry/sim/internal/store"
)

// TestExplore compares the explorations of small scenarios with testdata/explored.txt.
func TestExplore(t *testing.T) {
	t.Parallel()
	one, two, sweeper := records.Process{Name: "w1", Calls: []records.Call{records.Submit("k", "ab")}}, records.Process{Name: "w2", Calls: []records.Call{records.Submit("k", "bC")}}, records.Process{Name: "s", Calls: []records.Call{records.Resume("k"), records.Look("k")}}
	tests := []records.Scenario{
		{Name: "a record and every fault", Retries: 1, Processes: []records.Process{one}, Limits: records.Limits{Faults: 1, Kinds: records.EveryFault}},
		{Name: "rows and every fault", Layout: records.Rows, Retries: 1, Processes: []records.Process{one}, Limits: records.Limits{Faults: 1, Kinds: records.EveryFault}},
		{Name: "two writers", Layout: records.LogOnly, Retries: 1, Processes: []records.Process{one, two}, Limits: records.Limits{Preemptions: explore.Unbounded}},
		{Name: "a writer and a sweeper", Layout: records.Rows, Processes: []records.Process{one, sweeper}, Limits: records.Limits{Preemptions: 1}},
		{Name: "a crash", Processes: []records.Process{one, sweeper}, Limits: records.Limits{Crashes: 1, Preemptions: 0}},
		{Name: "a caller leaves", Retries: 1, Processes: []records.Process{one}, Limits: records.Limits{Cancels: 1, Preemptions: 0}},
		{Name: "a watermark", Store: store.Rules{Marker: store.Watermark}, Retries: 1, Processes: []records.Process{one, two}, Limits: records.Limits{Preemptions: 1}},
		{Name: "a broken row", Layout: records.Rows, Broken: []records.Broken{{Op: store.Put, Row: 1}}, Processes: []records.Process{one, sweeper}, Limits: records.Limits{Preemptions: 0}},
		{Name: "outages", Layout: records.Rows, Processes: []records.Process{one, sweeper}, Limits: records.Limits{Faults: 2, Kinds: records.Outage | records.Delay, Preemptions: 0}},
	}
	for _, layout := range []records.Layout{records.LogOnly, records.WholeRecord, records.Rows} {
		tests = append(tests, records.Scenario{Name: "two writers and a delay: " + layout.String(), Layout: layout, Retries: 1,
			Processes: []records.Process{{Name: "w1", Calls: []records.Call{records.Submit("k", "a")}}, {Name: "w2", Calls: []records.Call{records.Submit("k", "b")}}},
			Limits:    records.Limits{Faults: 1, Kinds: records.Delay, Preemptions: 2}})
	}
	var summaries []string
	for _, s := range tests {
		summaries = append(summaries, harness.BothWays(t, s.Name, func(search explore.Search) (explore.Count, explore.Coverage) {
			r := records.Explore(s, search)
			harness.Explored(t, r.Count, r.Failure)
			return r.Count, r.Coverage
		}))
	}
	harness.Golden(t, summaries)
}
