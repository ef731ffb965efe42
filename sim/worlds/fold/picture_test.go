package fold_test

import (
	"strings"
	"testing"

	"github.com/goferry/goferry/sim/internal/explore"
	"github.com/goferry/goferry/sim/internal/store"
	"github.com/goferry/goferry/sim/internal/world"
)

// A broken law is drawn with everything that led to it.
func TestPicture(t *testing.T) {
	t.Parallel()
	s := variant(world.WholeRecord, store.Watermark, func(s *world.Scenario) { s.Store.Project = store.NoFence })
	s.Name = "the projection has no fence"
	trace := world.Deepen(s, 0).Failure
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

func TestPictureOfTrouble(t *testing.T) {
	t.Parallel()
	script := explore.Script{"w1 commit delayed", "w1's commit lands", "w1 crashes", "s read"}
	trace := world.Run(world.Scenario{
		Processes: []world.Process{writer("w1", "a", "b"), sweeper("s", 1)},
		Limits:    world.Limits{Faults: 3, Kinds: world.EveryFault, Crashes: 1, Preemptions: explore.Unbounded},
	}, &script)
	kinds := map[string]int{}
	for _, s := range trace.Picture().Steps {
		kinds[string(s.Kind)]++
	}
	for _, want := range []string{"read", "write", "trouble", "late", "crash"} {
		if kinds[want] == 0 {
			t.Errorf("no step is drawn as %s: %v\n%v", want, kinds, trace)
		}
	}
}
