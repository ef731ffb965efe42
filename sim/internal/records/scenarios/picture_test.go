package scenarios_test

import (
	"strings"
	"testing"

	"github.com/goferry/goferry/sim/internal/records"
	"github.com/goferry/goferry/sim/internal/store"
)

// A broken law is drawn with everything that led to it.
func TestPicture(t *testing.T) {
	t.Parallel()
	s := variant(records.WholeRecord, store.Watermark, func(s *records.Scenario) { s.Store.Project = store.NoFence })
	s.Name = "the projection has no fence"
	trace := records.Deepen(s, 0).Failure
	var page strings.Builder
	if err := trace.Picture().HTML(&page); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{s.Name, "Law broken: once.", "submit a", "sweep k", "project k [a]", "version 3, marker 1", "explore.Replay("} {
		if !strings.Contains(page.String(), want) {
			t.Errorf("the page lacks %q", want)
		}
	}
}
