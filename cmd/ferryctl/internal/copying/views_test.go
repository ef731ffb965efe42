package copying_test

import (
	"context"
	"errors"
	"maps"
	"testing"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/cmd/ferryctl/internal/copying"
)

// registering is a source with a view whose registration has reached no log yet.
type registering struct{ kind }

func (registering) Views(context.Context) ([]string, error) {
	return []string{"unfinished", "view"}, nil
}

func mustCopy(t *testing.T, c copying.Copy) (trimmed map[string]int64) {
	t.Helper()
	trimmed = map[string]int64{}
	c.Grow, c.Step = func(int64) {}, func() {}
	c.Differs = func(key string, why error) { t.Errorf("%s differs: %v", key, why) }
	c.Trimmed = func(view string, entries int64) { trimmed[view] += entries }
	if err := errors.Join(c.Check(t.Context()), c.Run(t.Context())); err != nil {
		t.Fatal(err)
	}
	return trimmed
}

func TestBackfillsStartWhereTheLogDoes(t *testing.T) {
	t.Parallel()
	for _, first := range []int64{0, 4} {
		source, to := newKind(t), newKind(t)
		if err := errors.Join(source.Register(t.Context(), "view"), to.Register(t.Context(), "extra")); err != nil {
			t.Fatal(err)
		}
		post(t, source, "log", 10, 10, 8)
		if _, _, err := source.TrimLog(t.Context(), "log", first); err != nil {
			t.Fatal(err)
		}
		mustCopy(t, copying.Copy{From: registering{source}, To: to})
		got := mustCopy(t, copying.Copy{From: registering{source}, To: to, Remade: []string{"view"}})
		want := map[string]int64{"view": first, "extra": first}
		if first == 0 {
			want = nil
		}
		log, err := to.ReadLog(t.Context(), "log", nil)
		if err != nil || len(log.Marks) != 3 || !maps.Equal(got, want) {
			t.Fatalf("got %+v, %v and trimmed %v, want three checkpoints and %v", log, err, got, want)
		}
		for _, m := range log.Marks {
			if m.Shown != first || m.Left != 0 || !m.Behind {
				t.Errorf("got %+v, want it pending from %d", m, first)
			}
		}
	}
}

func TestDeleteFromASourceWithoutLogs(t *testing.T) {
	t.Parallel()
	to := newKind(t)
	if err := to.Register(t.Context(), "view"); err != nil {
		t.Fatal(err)
	}
	post(t, to, "log", 3, 3, 0)
	mustCopy(t, copying.Copy{From: struct{ durable.Copier }{newKind(t)}, To: to, Delete: true})
	if views, err := to.Views(t.Context()); err != nil || len(views) > 0 || held(t, to) != "" {
		t.Errorf("got %v, %v and %q, want an empty target", views, err, held(t, to))
	}
}
