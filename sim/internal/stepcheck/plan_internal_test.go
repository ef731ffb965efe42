package stepcheck

import (
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/outbox"
)

func TestPlansReachEveryFault(t *testing.T) {
	t.Parallel()
	count := func(n, _ int) (int, int, error) { return n + 1, n, nil }
	s := Subject[int, int, int]{Write: outbox.New(strconv.Itoa, count, outbox.Config{})}.withDefaults()
	plans := plansOf(rapid.Int().AsAny())

	var reached tally
	events := map[string]int{}
	for seed := range 40 {
		for _, step := range s.play(t, plans.Example(seed), &reached).steps {
			events[step.Op+" "+step.Event]++
			if len(step.IDs) > 1 {
				events[step.Op+" of a batch"]++
			}
		}
	}

	want := []string{"read fails", "commit of a batch"}
	for _, fault := range []string{"refused", "reply lost", "reply lost, write delayed", "crashes, write delayed", "lands late"} {
		want = append(want, "commit "+fault, "project "+fault)
	}
	for _, event := range want {
		if events[event] == 0 {
			t.Errorf("got %v, want also %q", events, event)
		}
	}
}
