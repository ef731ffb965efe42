//go:build !race

// One goroutine runs at a time here, so the race detector would find nothing and cost a factor of five.

package logs_test

import (
	"testing"

	"github.com/goferry/goferry/sim/internal/explore"
	"github.com/goferry/goferry/sim/internal/harness"
	"github.com/goferry/goferry/sim/internal/logs"
)

// TestExplore compares the explorations of small scenarios with testdata/explored.txt.
func TestExplore(t *testing.T) {
	t.Parallel()
	writer, rival, sweeper := logs.Process{Name: "w", Calls: []string{"a"}}, logs.Process{Name: "w2", Calls: []string{"ba"}}, logs.Process{Name: "s", Calls: []string{""}}
	trimmer, late := logs.Process{Name: "t", Calls: []string{""}, Trims: true}, logs.Process{Name: "l", Calls: []string{""}, Late: true}
	auditor := logs.Process{Name: "a", Calls: []string{""}, Audits: true}
	tests := []struct {
		s    logs.Scenario
		seen []string
	}{
		{logs.Scenario{Name: "two writers", Retries: 1, Preemptions: 2, Processes: []logs.Process{writer, rival}}, []string{"commit conflict", "move conflict"}},
		{logs.Scenario{Name: "a fault", Retries: 1, Faults: 1, Preemptions: 1, Processes: []logs.Process{writer, sweeper}}, []string{"commit refused", "put reply lost", "move delayed", "late write"}},
		{logs.Scenario{Name: "a crash", Crashes: 1, Preemptions: 1, Processes: []logs.Process{writer, sweeper}}, []string{"commit crash", "late write"}},
		{logs.Scenario{Name: "a trim", Preemptions: 1, Processes: []logs.Process{writer, trimmer}}, []string{"trim"}},
		{logs.Scenario{Name: "a late view", Preemptions: 1, Processes: []logs.Process{writer, late}}, []string{"register"}},
		{logs.Scenario{Name: "a refused row", Refused: "a", Parks: true, Processes: []logs.Process{writer, {Name: "s", Calls: []string{"", ""}}}}, []string{"row refused for good", "left", "parked"}},
		{logs.Scenario{Name: "an audit", Preemptions: 1, Processes: []logs.Process{writer, auditor}}, []string{"look", "late in an audit", "all shown in an audit"}},
		{logs.Scenario{Name: "a fault and a refused row", Refused: "a", Parks: true, Faults: 1, Preemptions: 1, Processes: []logs.Process{writer, sweeper}}, []string{"parked"}},
		{logs.Scenario{Name: "a crash and a late view", Refused: "a", Parks: true, Crashes: 1, Preemptions: 1, Processes: []logs.Process{writer, late}}, []string{"parked"}},
		{logs.Scenario{Name: "a trim between calls", Faults: 1, Preemptions: 1, Processes: []logs.Process{{Name: "w", Calls: []string{"a", "b"}}, trimmer}}, []string{"trimmed"}},
		{logs.Scenario{Name: "two writers and a fault", Retries: 1, Faults: 1, Preemptions: 1, Processes: []logs.Process{writer, {Name: "w2", Calls: []string{"b"}}}}, []string{"commit conflict", "late write"}},
	}
	var summaries []string
	for _, test := range tests {
		summaries = append(summaries, harness.BothWays(t, test.s.Name, func(search explore.Search) (explore.Count, explore.Coverage) {
			seen := explore.Coverage{}
			count, failure := logs.Explore(test.s, search, seen)
			harness.Explored(t, count, failure)
			if unseen := seen.Unseen(test.seen); len(unseen) > 0 {
				t.Errorf("%s: never seen: %q", test.s.Name, unseen)
			}
			return count, seen
		}))
	}
	harness.Golden(t, summaries)
}
