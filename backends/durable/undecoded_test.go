package durable_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

func TestUndecodableStateIsAStall(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, engine := t.Context(), newLogMaps()
		store := storetest.OfNamesInLogs(engine)
		_, _, err := engine.CommitLog(ctx, "k", 0, []byte(`"newer"`), []durable.StoredEntry{{ID: "a"}})
		if err := errors.Join(err, store.Register(ctx, "view"), store.Register(ctx, "other")); err != nil {
			t.Fatal(err)
		}
		view := projected.StateView("view", func(*storetest.NameLogs, context.Context, string, int, int64) error { return nil })
		write := projected.OnLogs(func(id string) string { return id },
			func(n int, id string, _ int64) (int, string, int, bool) { return n + 1, id, 0, true },
			func(backends.At[string, string]) int { return 0 }, schedule.Stop(), view)
		sweep := func() backends.Mark {
			ctx, cancel := context.WithTimeout(ctx, time.Minute)
			defer cancel()
			_ = projected.NewSweeper(write, store, view.PendingKeys).Run(ctx)
			return engine.logs["k"].marks["view"]
		}

		stalled := sweep()
		if other := engine.logs["k"].marks["other"]; stalled.Stall != "the state of the log cannot be decoded" || other.Stall != "" {
			t.Errorf("got %+v and %+v, want a stall of the swept view only", stalled, other)
		}
		if again := sweep(); again != stalled {
			t.Errorf("got %+v after %+v, want no second write", again, stalled)
		}
		if err := store.Retry(ctx, "k", "view"); err != nil { // It must not make the entry discardable.
			t.Error(err)
		}
		if err := store.Discard(ctx, "k", "view", 0); !errors.Is(err, backends.ErrInvalid) {
			t.Errorf("discarding an entry that has not failed: got %v, want ErrInvalid", err)
		}
		engine.logs["k"].state = []byte("1")
		if mark := sweep(); mark.Behind || mark.Stall != "" {
			t.Errorf("with a decodable state: got %+v, want the view up to date", mark)
		}
	})
}
