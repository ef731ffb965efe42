package scenarios_test

import (
	"slices"
	"testing"

	"github.com/goferry/goferry/sim/internal/explore"
	"github.com/goferry/goferry/sim/internal/gallery"
	"github.com/goferry/goferry/sim/internal/records"
	"github.com/goferry/goferry/sim/internal/store"
)

// TestSmallestCounterexamples finds the counterexample that the gallery records for each variant.
func TestSmallestCounterexamples(t *testing.T) {
	t.Parallel()
	for _, v := range gallery.Variants() {
		t.Run(v.Name, func(t *testing.T) {
			t.Parallel()
			r := records.Deepen(v.Scenario, 400_000)
			if r.Failure == nil {
				t.Fatalf("no law broken: %v", r)
			}
			l := r.Scenario.Limits
			if r.Failure.Violation.Law != v.Law || !slices.Equal(r.Failure.Schedule, v.Schedule) ||
				l.Faults != v.Faults || l.Crashes != v.Crashes || l.Preemptions != v.Preemptions {
				t.Errorf("got law %q with\n\t\tfaults: %d, crashes: %d, preemptions: %d,\n\t\tschedule: %#v,\n%v",
					r.Failure.Violation.Law, l.Faults, l.Crashes, l.Preemptions, r.Failure.Schedule, r.Failure)
			}
		})
	}
}

// TestRedundantRules has variants that look dangerous and are not. That they pass shows that the
// ones above fail for their own reasons.
func TestRedundantRules(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name     string
		scenario records.Scenario
	}{
		{"watermark: the projection is fenced on the marker only", variant(records.WholeRecord, store.Watermark,
			func(s *records.Scenario) { s.Store.Project = store.MarkerOnly })},
		{"watermark: the projection is fenced on the version only, which every write advances", variant(records.WholeRecord,
			store.Watermark, func(s *records.Scenario) { s.Store.Project = store.VersionOnly })},
		{"watermark: only commits advance the version", variant(records.WholeRecord, store.Watermark,
			func(s *records.Scenario) { s.Store.CommitsBump = true })},
		{"watermark: the commit writes back the marker it read, and is fenced on it", variant(records.WholeRecord,
			store.Watermark, func(s *records.Scenario) { s.Store.CommitsBump, s.Store.RewindsMarker = true, true })},
		{"flag: the projection is fenced on the version only", variant(records.WholeRecord, store.Flag,
			func(s *records.Scenario) { s.Store.Project, s.Store.CommitsBump = store.VersionOnly, true })},
		{"rows: the clear is fenced on the version only", variant(records.Rows, store.Flag,
			func(s *records.Scenario) { s.Store.Project, s.Store.CommitsBump = store.VersionOnly, true })},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			s := test.scenario
			s.Limits.Faults, s.Limits.Crashes, s.Limits.Preemptions = 1, 0, 2
			if r := records.Explore(s, explore.Search{}); r.Failure != nil {
				t.Error(r.Failure)
			}
		})
	}
}
