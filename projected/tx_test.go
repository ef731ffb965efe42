package projected_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

type txLog = backends.Log[int, string, int]

// txBank is a bank whose transactions are the rows to be added.
type txBank struct {
	*memory.LogStore[string, int, string, int]
	mu   sync.Mutex
	rows []int         // guarded by mu
	ops  []string      // guarded by mu; the transactions
	took time.Duration // for each row
}

func newTxBank() *txBank { return &txBank{LogStore: memory.NewLog[string, int, string, int]()} }

// within runs view and then do. If one of them fails there are no rows.
func (b *txBank) within(ctx context.Context, op string, view backends.TxView, do func() error) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.ops = append(b.ops, op)
	var added []int
	if err := view.Write(ctx, backends.TxArgs{Tx: &added}); err != nil {
		return &backends.Error{Op: "write", Class: backends.ErrRefused, Err: err}
	}
	err := do()
	if err == nil {
		b.rows = append(b.rows, added...)
	}
	return err
}

func (b *txBank) CommitWith(ctx context.Context, key string, read, next txLog, views []backends.TxView) (stored txLog, err error) {
	err = b.within(ctx, "commit", views[0], func() error {
		if stored, err = b.Commit(ctx, key, read, next); err != nil {
			return err
		}
		mark, _ := stored.Mark(views[0].Name)
		moved, err := b.Move(ctx, key, mark, backends.Move{Shown: stored.Len})
		stored = stored.Stored(stored.Fence, []backends.Mark{moved})
		return err
	})
	return stored, err
}

func (b *txBank) MoveWith(ctx context.Context, key string, read backends.Mark, next backends.Move, view backends.TxView) (moved backends.Mark, err error) {
	err = b.within(ctx, "move", view, func() error {
		moved, err = b.Move(ctx, key, read, next)
		return err
	})
	return moved, err
}

func (b *txBank) show(ctx context.Context, tx *[]int, _ string, rows []backends.At[string, int]) error {
	for _, row := range rows {
		select {
		case <-time.After(b.took):
			*tx = append(*tx, row.Entry)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

func keepIn(t *testing.T, b *txBank, view projected.LogView[*txBank, string, string, txLog]) projected.Provided[*backends.Error, string, posting, string, int] {
	t.Helper()
	assert.Must(t, view.Register(b, t.Context()))
	return projected.OnLogs(posting.ident,
		func(sum int, p posting, _ int64) (int, int, int, bool) {
			return sum + p.Amount, p.Amount, sum + p.Amount, true
		},
		func(backends.At[string, int]) int { return -1 }, schedule.Recurs(5), view).Provide(b)
}

func paid(n int) []posting {
	all := make([]posting, n)
	for i := range all {
		all[i] = posting{fmt.Sprint(i), i}
	}
	return all
}

// Law ExactlyOnceInTx: a commit shows its entries in its own transaction. Only if the view lacks
// others, they are shown by a second one.
func TestInTxIsOneTransaction(t *testing.T) {
	t.Parallel()
	b := newTxBank()
	write := keepIn(t, b, projected.InTx("rows", (*txBank).show))
	for _, inputs := range [][]posting{{{"a", 1}, {"b", 2}}, {{"c", 3}}} {
		if got, err := write.Call(t.Context(), "k", inputs); err != nil || got[0].Status != projected.Projected {
			t.Errorf("got %+v, %v, want it projected", got, err)
		}
	}
	mustCall(t, keep.Fold.Provide(&bank{ledger: b.LogStore}).Call, "k", []posting{{"d", 4}})
	if got, err := write.Call(t.Context(), "k", []posting{{"e", 5}}); err != nil || got[0].Status != projected.Projected {
		t.Errorf("got %+v, %v, want it projected", got, err)
	}
	if want := []string{"commit", "commit", "move", "move"}; !slices.Equal(b.ops, want) || !slices.Equal(b.rows, []int{1, 2, 3, 4, 5}) {
		t.Errorf("got the transactions %v and rows %v, want %v and each row once", b.ops, b.rows, want)
	}
}

// Law ExactlyOnceInTx: a view that is too slow for all entries at once gets them in parts, and the
// entries are committed whatever it does.
func TestInTxSlowView(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		b := newTxBank()
		b.took = time.Second
		call := keepIn(t, b, projected.InTx("rows", (*txBank).show)).Call
		outcomes, err := call(t.Context(), "k", paid(16))
		if err != nil || slices.ContainsFunc(outcomes, func(o projected.Outcome[*backends.Error, int]) bool { return o.Status != projected.Projected }) {
			t.Errorf("got %+v, %v, want all projected", outcomes, err)
		}
		b.took = time.Hour
		ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
		defer cancel()
		outcomes, err = call(ctx, "k", []posting{{"late", 1}})
		if err != nil || outcomes[0].Status != projected.Committed {
			t.Errorf("got %+v, %v, want it committed in time", outcomes, err)
		}
		if !strings.Contains(fmt.Sprint(outcomes[0].Err), "Config.ViewTimeout") {
			t.Errorf("got %v, want the name of the limit", outcomes[0].Err)
		}
		if len(b.rows) != 16 || !slices.IsSorted(b.rows) {
			t.Errorf("got rows %v, want 16 in order", b.rows)
		}
		if left, err := b.Left(t.Context(), "k", "rows"); len(left) > 0 || err != nil {
			t.Errorf("got %v, %v left out, want the slow one to wait", left, err)
		}
		b.took = 3 * time.Second // Two of them take too long.
		outcomes, err = call(t.Context(), "l", paid(2))
		if err != nil || outcomes[0].Status != projected.Projected || outcomes[1].Status != projected.Projected {
			t.Errorf("got %+v, %v, want both projected", outcomes, err)
		}
	})
}

// The function of a view has 5 seconds, and at most half of the time that is left. During an outage
// it is asked once for all entries.
func TestInTxTimeOfAView(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		b := newTxBank()
		var given []time.Duration
		var last context.Context
		view := projected.InTx("rows", func(_ *txBank, ctx context.Context, _ *[]int, _ string, rows []backends.At[string, int]) error {
			deadline, _ := ctx.Deadline()
			given, last = append(given, time.Until(deadline)), ctx
			return backends.ErrUnknown
		})
		write := keepIn(t, b, view)
		mustCall(t, keep.Fold.Provide(&bank{ledger: b.LogStore}).Call, "k", paid(16))
		for _, left := range []time.Duration{time.Hour, 8 * time.Second} {
			ctx, cancel := context.WithTimeout(t.Context(), left)
			defer cancel()
			log, err := b.Read(ctx, "k")
			assert.Must(t, err)
			if _, err := view.Project(b, ctx, "k", log); !errors.Is(err, backends.ErrUnknown) || last.Err() == nil {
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
	view := projected.InTx("rows", func(*txBank, context.Context, *testing.T, string, []backends.At[string, int]) error { return nil })
	outcomes, err := keepIn(t, newTxBank(), view).Call(t.Context(), "k", paid(1))
	if err != nil || outcomes[0].Status != projected.Committed || !strings.Contains(fmt.Sprint(outcomes[0].Err), "takes a *testing.T, and the store has a *[]int") {
		t.Errorf("got %+v, %v, want it committed, and both types", outcomes, err)
	}
}

// Law HangingViews: a view that hangs delays the commit by only a second.
func TestInTxLetsTheCommitProceed(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		b := newTxBank()
		b.took = time.Hour
		call := keepIn(t, b, projected.InTx("rows", (*txBank).show)).Call
		f := ferry.PerKey(ferry.Config{StallAfter: 250 * time.Millisecond}, func(posting) string { return "k" }, call)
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
		view := projected.InTx("rows", func(*txBank, context.Context, *[]int, string, []backends.At[string, int]) error {
			time.Sleep(time.Minute)
			return late
		})
		b := newTxBank()
		assert.Must(t, view.Register(b, t.Context()))
		mustCall(t, keep.Fold.Provide(&bank{ledger: b.LogStore}).Call, "k", paid(4))
		log, err := b.Read(t.Context(), "k")
		assert.Must(t, err)

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err = view.Project(b, ctx, "k", log)

		assert.ErrorIs(t, err, late)
		assert.EqualSlices(t, b.ops, []string{"move"})
	})
}
