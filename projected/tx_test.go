package projected_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
)

// Law ExactlyOnceInTx: a commit shows its entries in its own transaction. Only if the view lacks
// others, they are shown by a second one.
func TestInTxIsOneTransaction(t *testing.T) {
	t.Parallel()
	s := newShelf(t)
	write := summing(5, strictByDefault).Provide(s)
	for _, inputs := range [][]posting{{{"a", 1}, {"b", 2}}, {{"c", 3}}} {
		if got, err := write.Call(t.Context(), "k", inputs); err != nil || got[0].Status != projected.Projected {
			t.Errorf("got %+v, %v, want it projected", got, err)
		}
	}
	mustCall(t, stock.Fold.Provide(s).Call, "k", []posting{{"d", 4}})
	if got, err := write.Call(t.Context(), "k", []posting{{"e", 5}}); err != nil || got[0].Status != projected.Projected {
		t.Errorf("got %+v, %v, want it projected", got, err)
	}
	if want := []string{"commit", "commit", "move", "move"}; !slices.Equal(s.transactions, want) || !slices.Equal(s.added, []int64{0, 1, 2, 3, 4}) {
		t.Errorf("got the transactions %v and rows %v, want %v and each row once", s.transactions, s.added, want)
	}
}

// Law ExactlyOnceInTx: a view that is too slow for all entries at once gets them in parts, and the
// entries are committed whatever it does.
func TestInTxSlowView(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		s := newShelf(t)
		s.rowTakes = time.Second
		call := summing(5, strictByDefault).Provide(s).Call
		outcomes, err := call(t.Context(), "k", postings(0, 16))
		if err != nil || slices.ContainsFunc(outcomes, func(o projected.Outcome[*backends.Error, int]) bool { return o.Status != projected.Projected }) {
			t.Errorf("got %+v, %v, want all projected", outcomes, err)
		}
		s.rowTakes = time.Hour
		ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
		defer cancel()
		outcomes, err = call(ctx, "k", []posting{{"late", 1}})
		if err != nil || outcomes[0].Status != projected.Committed {
			t.Errorf("got %+v, %v, want it committed in time", outcomes, err)
		}
		if !strings.Contains(fmt.Sprint(outcomes[0].Err), "Config.ViewTimeout") {
			t.Errorf("got %v, want the name of the limit", outcomes[0].Err)
		}
		if len(s.added) != 16 || !slices.IsSorted(s.added) {
			t.Errorf("got rows %v, want 16 in order", s.added)
		}
		if left, err := s.Left(t.Context(), "k", "shelf"); len(left) > 0 || err != nil {
			t.Errorf("got %v, %v left out, want the slow one to wait", left, err)
		}
		s.rowTakes = 3 * time.Second // Two of them take too long.
		outcomes, err = call(t.Context(), "l", postings(0, 2))
		if err != nil || outcomes[0].Status != projected.Projected || outcomes[1].Status != projected.Projected {
			t.Errorf("got %+v, %v, want both projected", outcomes, err)
		}
	})
}

// The function of a view has 5 seconds, and at most half of the time that is left. During an outage
// it is asked once for all entries.
func TestInTxTimeOfAView(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		s := newShelf(t)
		var given []time.Duration
		var last context.Context
		view := projected.InTx("shelf", func(_ *shelf, ctx context.Context, _ *[]int64, _ string, rows []backends.At[string, int]) error {
			deadline, _ := ctx.Deadline()
			given, last = append(given, time.Until(deadline)), ctx
			return backends.ErrUnknown
		})
		write := summing(5, view).Provide(s)
		mustCall(t, stock.Fold.Provide(s).Call, "k", postings(0, 16))
		for _, left := range []time.Duration{time.Hour, 8 * time.Second} {
			ctx, cancel := context.WithTimeout(t.Context(), left)
			defer cancel()
			log, err := s.Read(ctx, "k")
			assert.Must(t, err)
			if _, err := view.Project(s, ctx, "k", log); !errors.Is(err, backends.ErrUnknown) || last.Err() == nil {
				t.Errorf("got %v, want that of the view, and the end of its context", err)
			}
		}
		if _, err := write.Resume(t.Context(), "k"); err == nil {
			t.Error("got no error of an outage")
		}
		if want := []time.Duration{5 * time.Second, 4 * time.Second}; !slices.Equal(given[:2], want) {
			t.Errorf("got %v for the view, want %v", given, want)
		}
	})
}

// TestInTxOfAnotherDatabase has a view whose function takes the transactions of another database.
func TestInTxOfAnotherDatabase(t *testing.T) {
	t.Parallel()
	view := projected.InTx("shelf", func(*shelf, context.Context, *testing.T, string, []backends.At[string, int]) error { return nil })
	outcomes, err := summing(5, view).Provide(newShelf(t)).Call(t.Context(), "k", postings(0, 1))
	if err != nil || outcomes[0].Status != projected.Committed || !strings.Contains(fmt.Sprint(outcomes[0].Err), "takes a *testing.T, and the store has a *[]int64") {
		t.Errorf("got %+v, %v, want it committed, and both types", outcomes, err)
	}
}

// Law HangingViews: a view that hangs delays the commit by only a second.
func TestInTxLetsTheCommitProceed(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		s := newShelf(t)
		s.rowTakes = time.Hour
		call := summing(5, strictByDefault).Provide(s).Call
		f := ferry.PerKey(ferry.Config{StallAfter: 250 * time.Millisecond, Values: ferry.NoValues}, func(posting) string { return "k" }, call)
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		if got, err := f.Submit(ctx, posting{"a", 1}); err != nil || got.Status != projected.Committed {
			t.Errorf("got %+v, %v, want it committed in time", got, err)
		}
		assert.NoError(t, f.Close(t.Context()))
	})
}

// A page is bisected if the view's own time runs out. If the caller's time has run out too, the view's error stands.
func TestInTxDoesNotBisectAfterTheDeadline(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		late := fmt.Errorf("the view is late: %w", context.DeadlineExceeded)
		view := projected.InTx("shelf", func(*shelf, context.Context, *[]int64, string, []backends.At[string, int]) error {
			time.Sleep(time.Minute)
			return late
		})
		s := newShelf(t)
		mustCall(t, stock.Fold.Provide(s).Call, "k", postings(0, 4))
		log, err := s.Read(t.Context(), "k")
		assert.Must(t, err)

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err = view.Project(s, ctx, "k", log)

		assert.ErrorIs(t, err, late)
		assert.EqualSlices(t, s.transactions, []string{"move"})
	})
}
