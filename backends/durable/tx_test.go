package durable_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

var _ projected.TxStore[string, int, string, int] = (*durable.LogStore[string, int, string, int])(nil)

// txMaps is an engine whose transactions take lines.
type txMaps struct {
	*logMaps
	lines []string
	count int  // of transactions
	leaks bool // A rollback keeps the lines.
}

var _ durable.TxEngine = (*txMaps)(nil)

func (m *txMaps) within(ctx context.Context, write func(context.Context, any) error, do func() error) error {
	m.count++
	var added []string
	if err := write(ctx, &added); err != nil {
		if m.leaks {
			m.lines = append(m.lines, added...)
		}
		return &backends.Error{Class: backends.ErrRefused, Err: err}
	}
	err := do()
	if err == nil {
		m.lines = append(m.lines, added...)
	}
	return err
}

func (m *txMaps) CommitLogWith(ctx context.Context, key string, fence backends.Fence, state []byte, added []durable.StoredEntry,
	view string, write func(context.Context, any) error,
) (stored backends.Fence, marks []backends.Mark, err error) {
	err = m.within(ctx, write, func() error {
		if stored, marks, err = m.CommitLog(ctx, key, fence, state, added); err != nil {
			return err
		}
		i := slices.IndexFunc(marks, func(mark backends.Mark) bool { return mark.View == view })
		marks[i], err = m.MoveMark(ctx, key, marks[i], backends.Move{Shown: added[len(added)-1].Pos + 1})
		return err
	})
	return stored, marks, err
}

func (m *txMaps) MoveMarkWith(ctx context.Context, key string, read backends.Mark, move backends.Move, write func(context.Context, any) error) (moved backends.Mark, err error) {
	err = m.within(ctx, write, func() error {
		moved, err = m.MoveMark(ctx, key, read, move)
		return err
	})
	return moved, err
}

type book = durable.LogStore[string, int, string, string]

var lines = projected.InTx("lines", func(_ *book, _ context.Context, tx *[]string, key string, rows []backends.At[string, string]) error {
	for _, row := range rows {
		*tx = append(*tx, key+" "+row.Entry)
	}
	return nil
})

var enter = projected.OnLogs(func(line string) string { return line },
	func(n int, line string, _ int64) (int, string, int, bool) { return n + 1, line, n, true },
	func(backends.At[string, string]) int { return -1 }, schedule.Stop(), lines)

// Commits and moves write the view of an engine that has transactions for it.
func TestExactlyOnceInTx_Transactions(t *testing.T) {
	t.Parallel()
	engine := &txMaps{logMaps: newLogMaps()}
	s := durable.NewLog[string, int, string, string](engine)
	assert.Must(t, lines.Register(s, t.Context()))
	call := func(inputs ...string) {
		t.Helper()
		outcomes, err := enter.Provide(s).Call(t.Context(), "k", inputs)
		if err != nil || outcomes[0].Status != projected.Projected {
			t.Errorf("got %v, %v, want it projected", outcomes, err)
		}
	}
	call("a", "b")
	read, err := s.Read(t.Context(), "k")
	if err == nil {
		_, err = s.Commit(t.Context(), "k", read, read.Append("c", "c", 3)) // The view is late.
	}
	assert.Must(t, err)
	call("d")
	if want := []string{"k a", "k b", "k c", "k d"}; !slices.Equal(engine.lines, want) || engine.count != 3 {
		t.Errorf("got %v in %d transactions, want %v in 3", engine.lines, engine.count, want)
	}
}

// An engine without such transactions refuses them for good, and names itself.
func TestNoTransactions(t *testing.T) {
	t.Parallel()
	s := durable.NewLog[string, int, string, string](newLogMaps())
	var log backends.Log[int, string, string]
	write := func(context.Context, any) error { return nil }
	_, commitErr := s.CommitWith(t.Context(), "k", log, log.Append("a", "a", 1), "lines", write)
	_, moveErr := s.MoveWith(t.Context(), "k", backends.Mark{}, backends.Move{}, write)
	for op, err := range map[string]error{"commit": commitErr, "move": moveErr} {
		e, ok := errors.AsType[*backends.Error](err)
		if !ok || e.Op != op || e.Key != "k" || !failure.IsPermanent(err) || !strings.Contains(err.Error(), "a *durable_test.logMaps has no transactions") {
			t.Errorf("%s: got %v, want it refused for good", op, err)
		}
	}
}
