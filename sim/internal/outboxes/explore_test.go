package outboxes

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/schedule"
	"github.com/goferry/goferry/sim/internal/explore"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestL175EveryInterleaving(t *testing.T) {
	for name, s := range map[string]scenario{
		"a bad row":                {batches: []string{"ab", "bc"}, badRow: "a", faults: 1},
		"a bad row and a sweeper":  {batches: []string{"ab", "c", ""}, badRow: "a"},
		"a row that fails once":    {batches: []string{"ab", "bc"}, faults: 1},
		"two rows that fail once":  {batches: []string{"ab", "c"}, faults: 2},
		"a window":                 {batches: []string{"ab", "bc"}, badRow: "a", faults: 1, config: outbox.Config{Window: 3}},
		"an outbox that gets full": {batches: []string{"ab", "c", "d"}, badRow: "a", config: outbox.Config{MaxRows: 3}},
	} {
		t.Run(name, s.explore)
	}
}

func (s scenario) explore(t *testing.T) {
	s.config.Retry = schedule.Recurs(1)
	itself := func(id string) string { return id }
	step := func(state, id string) (string, string, error) { return state + id, state + id, nil }
	write := outbox.New(itself, step, s.config)

	rebased := false
	count := explore.Search{}.Every(func(chooser explore.Chooser) bool {
		w := &world{scenario: s, write: write, rows: map[string]string{}}
		for _, batch := range s.batches {
			w.start(batch)
		}
		explore.Play(w, chooser, nil)
		for _, p := range w.processes {
			p.crash()
		}

		rebased = rebased || w.rebased
		if w.violation != "" {
			t.Errorf("this history breaks the law that %s: %v", w.violation, w.trace)
		}
		return w.violation == ""
	})

	t.Log(count)
	if count.Complete && !rebased {
		t.Error("no projection has saved its progress in a newer record")
	}
}
