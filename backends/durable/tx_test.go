package durable_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/durable/enginetest"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

var _ projected.TxStore[string, int, string, int] = (*durable.LogStore[string, int, string, int])(nil)

type book = durable.LogStore[string, int, string, string]

var lines = projected.InTx("lines", func(_ *book, _ context.Context, tx *[]tableRow, key string, rows []backends.At[string, string]) error {
	for _, row := range rows {
		*tx = append(*tx, tableRow{key, row.Entry})
	}
	return nil
})

var enter = projected.OnLogs(func(line string) string { return line },
	func(n int, line string, _ int64) (int, string, int, bool) { return n + 1, line, n, true },
	func(backends.At[string, string]) int { return -1 }, schedule.Stop(), lines)

// Commits and moves write the view of an engine that has transactions for it.
func TestExactlyOnceInTx_Transactions(t *testing.T) {
	t.Parallel()
	engine := newTxMaps("")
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
	if want := []string{"a", "b", "c", "d"}; !slices.Equal(engine.rows("k"), want) || engine.count.Load() != 3 {
		t.Errorf("got %v in %d transactions, want %v in 3", engine.rows("k"), engine.count.Load(), want)
	}
}

// An engine without such transactions refuses them for good, and names itself.
func TestNoTransactions(t *testing.T) {
	t.Parallel()
	s := durable.NewLog[string, int, string, string](newLogMaps())
	var log backends.Log[int, string, string]
	view := backends.TxView{Name: "lines"}
	_, commitErr := s.CommitWith(t.Context(), "k", log, log.Append("a", "a", 1), []backends.TxView{view})
	_, moveErr := s.MoveWith(t.Context(), "k", backends.Mark{}, backends.Move{}, view)
	for op, err := range map[string]error{"commit": commitErr, "move": moveErr} {
		e, ok := errors.AsType[*backends.Error](err)
		if !ok || e.Op != op || e.Key != "k" || !failure.IsPermanent(err) || !strings.Contains(err.Error(), "a *durable_test.logMaps has no transactions") {
			t.Errorf("%s: got %v, want it refused for good", op, err)
		}
	}
}

// An engine that has only the public API passes the suite, and so gets several views in one commit.
func TestAUsersTxEngine(t *testing.T) {
	t.Parallel()
	enginetest.InTx(t, tablesOf(newTxMaps("")))
}

// detached is a wrapper that replaces the context of a commit.
type detached struct{ durable.TxEngine }

func (d detached) CommitLogWith(
	_ context.Context, key string, fence backends.Fence, state []byte, added []durable.StoredEntry, views []backends.TxView,
) (backends.Fence, []backends.Mark, error) {
	return d.TxEngine.CommitLogWith(context.Background(), key, fence, state, added, views)
}

func TestViewsShareACommitWithTheTimeoutOfTheirEngine(t *testing.T) {
	t.Parallel()
	for timeout, want := range map[time.Duration]time.Duration{0: time.Second, time.Minute: time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			engine := newTxMaps("")
			engine.timeout = timeout
			s := durable.NewLog[string, int, string, string](detached{engine})

			var limits []time.Duration
			named := func(name string) projected.LogView[*book, string, string, backends.Log[int, string, string]] {
				return projected.InTx(name, func(_ *book, ctx context.Context, tx *[]tableRow, key string, _ []backends.At[string, string]) error {
					deadline, _ := ctx.Deadline()
					limits = append(limits, time.Until(deadline))
					*tx = append(*tx, tableRow{key, name})
					return nil
				})
			}
			views := projected.Views(named("a"), named("b"), named("c"))
			assert.Must(t, views.Register(s, t.Context()))
			write := projected.OnLogs(func(line string) string { return line },
				func(n int, line string, _ int64) (int, string, int, bool) { return n + 1, line, n, true },
				func(backends.At[string, string]) int { return -1 }, schedule.Stop(), views).Provide(s)

			assert.Must(t, assert.Err(write.Call(t.Context(), "k", []string{"first"})))
			assert.EqualSlices(t, engine.rows("k"), []string{"a", "b", "c"})
			assert.Equal(t, engine.count.Load(), 1)
			assert.EqualSlices(t, limits, []time.Duration{want, want, want})

			// A commit without views leaves them to catch up, with five times as long.
			limits = nil
			read := assert.Value(s.ReadFor(t.Context(), "k", []string{"late"}))
			assert.Must(t, assert.Err(s.CommitWith(t.Context(), "k", read, read.Append("late", "late", 2), nil)))
			assert.Must(t, assert.Err(write.Resume(t.Context(), "k")))
			assert.EqualSlices(t, limits, []time.Duration{5 * want, 5 * want, 5 * want})
		})
	}
}

// These engines have a method for transactional views that no interface matches.
type (
	otherCommit struct{ *txMaps }
	onlyMove    struct{ *logMaps }
	otherRepair struct{ *txMaps }
	choosing    struct{ *txMaps }
)

func (otherCommit) CommitLogWith(view string) {}
func (o otherCommit) Unwrap() any             { return o.txMaps }
func (onlyMove) MoveMarkWith()                {}
func (otherRepair) RepairView(view string)    {}
func (c choosing) ForTx(any) durable.TxEngine { return c }

func TestMethodsThatWouldNeverBeCalledPanic(t *testing.T) {
	t.Parallel()
	for want, engine := range map[string]durable.LogEngine{
		"otherCommit has CommitLogWith or MoveMarkWith": otherCommit{newTxMaps("")},
		"onlyMove has CommitLogWith or MoveMarkWith":    onlyMove{newLogMaps()},
		"otherRepair has RepairView":                    otherRepair{newTxMaps("")},
		"choosing has ForTx":                            choosing{newTxMaps("")},
	} {
		for _, outer := range []durable.LogEngine{engine, durable.LogsOnly(engine)} {
			cause := assert.Recovered(func() { durable.NewLog[string, int, string, string](outer) })
			assert.Contains(t, fmt.Sprint(cause), want)
		}
	}
}
