//go:build !race

// One goroutine runs at a time here, so the race detector would find nothing and cost a factor of five.

package logs_test

import (
	"testing"

	"github.com/goferry/goferry/sim/internal/explore"
	"github.com/goferry/goferry/sim/internal/logs"
)

// TestExplore counts the histories of small worlds, with and without the table of states. Another
// number says that something else may happen in them than before: more or fewer operations of the code
// under test, or other faults.
func TestExplore(t *testing.T) {
	t.Parallel()
	writer, rival, sweeper := logs.Process{Name: "w", Calls: []string{"a"}}, logs.Process{Name: "w2", Calls: []string{"ba"}}, logs.Process{Name: "s", Calls: []string{""}}
	trimmer, late := logs.Process{Name: "t", Calls: []string{""}, Trims: true}, logs.Process{Name: "l", Calls: []string{""}, Late: true}
	auditor := logs.Process{Name: "a", Calls: []string{""}, Audits: true}
	tests := []struct {
		s         logs.Scenario
		histories float64
		seen      []string
	}{
		{logs.Scenario{Name: "two writers", Retries: 1, Preemptions: 2, Processes: []logs.Process{writer, rival}}, 72, []string{"commit conflict", "move conflict"}},
		{logs.Scenario{Name: "a fault", Retries: 1, Faults: 1, Preemptions: 1, Processes: []logs.Process{writer, sweeper}}, 299, []string{"commit refused", "put reply lost", "move delayed", "late write"}},
		{logs.Scenario{Name: "a crash", Crashes: 1, Preemptions: 1, Processes: []logs.Process{writer, sweeper}}, 95, []string{"commit crash", "late write"}},
		{logs.Scenario{Name: "a trim", Preemptions: 1, Processes: []logs.Process{writer, trimmer}}, 7, []string{"trim"}},
		{logs.Scenario{Name: "a late view", Preemptions: 1, Processes: []logs.Process{writer, late}}, 8, []string{"register"}},
		{logs.Scenario{Name: "a refused row", Refused: "a", Parks: true, Processes: []logs.Process{writer, {Name: "s", Calls: []string{"", ""}}}}, 12, []string{"row refused for good", "left", "parked"}},
		{logs.Scenario{Name: "an audit", Preemptions: 1, Processes: []logs.Process{writer, auditor}}, 7, []string{"look", "late in an audit", "all shown in an audit"}},
		{logs.Scenario{Name: "a fault and a refused row", Refused: "a", Parks: true, Faults: 1, Preemptions: 1, Processes: []logs.Process{writer, sweeper}}, 1372, []string{"parked"}},
		{logs.Scenario{Name: "a crash and a late view", Refused: "a", Parks: true, Crashes: 1, Preemptions: 1, Processes: []logs.Process{writer, late}}, 600, []string{"parked"}},
		{logs.Scenario{Name: "a trim between calls", Faults: 1, Preemptions: 1, Processes: []logs.Process{{Name: "w", Calls: []string{"a", "b"}}, trimmer}}, 786, []string{"trimmed"}},
	}
	for _, test := range tests {
		t.Run(test.s.Name, func(t *testing.T) {
			t.Parallel()
			seen := explore.Coverage{}
			for _, search := range []explore.Search{{}, {NoTable: true}} {
				count, failure := logs.Explore(test.s, search, seen)
				if failure != nil || count.Interleavings != test.histories || !count.Complete {
					t.Errorf("%+v: got %v, want %v interleavings and no failure: %v", search, count, test.histories, failure)
				}
			}
			if unseen := seen.Unseen(test.seen); len(unseen) > 0 {
				t.Errorf("never seen: %q", unseen)
			}
		})
	}
}
