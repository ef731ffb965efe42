package programs_test

import (
	"context"
	"testing"

	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/fullsize"
	"github.com/goferry/goferry/outbox"
)

func depositOf(in fullsize.Input) Deposit { return Deposit{in.ID, in.Cents} }
func accountOf(Deposit) string            { return fullsize.Key }
func balanceOf(line fullsize.Line) int    { return line.Balance }

func TestRecordsAtFullSize(t *testing.T) {
	fullsize.AloneAndShared(t, func(t *testing.T, run *fullsize.Run) {
		store := memory.New[string](func(a Account) int { return a.Cents })

		start := func() fullsize.Submit[int] {
			lanes := ferry.PerKey(ferry.Config{Observer: run.Observer(), Values: ferry.NoValues}, accountOf, fullsize.Remote(run, write).Provide(store).Call)
			run.CloseAtEnd(lanes.Close)

			return func(ctx context.Context, in fullsize.Input) (int, error) {
				outcome, err := lanes.Submit(ctx, depositOf(in))
				return outcome.Result, err
			}
		}

		history := fullsize.Play(run, fullsize.Design[int]{Start: start, Answer: balanceOf})

		assert.Equal(t, fullsize.Settled(t, write, Store(store)).Body.Cents, history.Balance())

		view, _, err := store.View(t.Context(), fullsize.Key)
		assert.Must(t, err)
		assert.Equal(t, view, history.Balance())
	})
}

func TestWithoutAViewAtFullSize(t *testing.T) {
	fullsize.AloneAndShared(t, func(t *testing.T, run *fullsize.Run) {
		store := memory.New[string](func(Account) struct{} { return struct{}{} })

		start := func() fullsize.Submit[int] {
			remote := fullsize.RemoteFold(run, commitWithoutView)
			lanes := ferry.PerKey(ferry.Config{Observer: run.Observer(), Values: ferry.NoValues}, accountOf, remote.Provide(store).Call)
			run.CloseAtEnd(lanes.Close)

			return func(ctx context.Context, in fullsize.Input) (int, error) { return lanes.Submit(ctx, depositOf(in)) }
		}

		history := fullsize.Play(run, fullsize.Design[int]{Start: start, Answer: balanceOf})

		record, err := store.Read(t.Context(), fullsize.Key)
		assert.Must(t, err)
		assert.Equal(t, record.Body.Cents, history.Balance())
		assert.Equal(t, record.Pending(), false)
	})
}

// The window is smaller than a batch. There is only one process, because others could turn it over during a retry.
func TestAWindowAtFullSize(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		store := memory.New[string](func(a Article) int { return a.Seconds })

		run := fullsize.OneProcess(t)
		start := func() fullsize.Submit[int] {
			article := func(Visit) string { return fullsize.Key }
			lanes := ferry.PerKey(ferry.Config{Observer: run.Observer(), Values: ferry.NoValues}, article, fullsize.Remote(run, visits).Provide(store).Call)
			run.CloseAtEnd(lanes.Close)

			return func(ctx context.Context, in fullsize.Input) (int, error) {
				outcome, err := lanes.Submit(ctx, Visit{ID: in.ID, Seconds: in.Cents})
				return outcome.Result, err
			}
		}

		history := fullsize.Play(run, fullsize.Design[int]{Start: start, Answer: balanceOf})

		assert.Equal(t, fullsize.Settled(t, visits, Articles(store)).Body.Seconds, history.Balance())

		view, _, err := store.View(t.Context(), fullsize.Key)
		assert.Must(t, err)
		assert.Equal(t, view, history.Balance())
	})
}

func TestOutboxByHandAtFullSize(t *testing.T) {
	fullsize.WantSource(t, "byhand_test.go",
		"outbox.New(Deposit.Ident, credit, outbox.Config{CacheBytes: 16 << 20})",
		"ferry.Config{Observer: ferry.LogObserver(slog.Default()), Values: ferry.NoValues}")

	fullsize.AloneAndShared(t, func(_ *testing.T, run *fullsize.Run) {
		table := outbox.InMemory[Total]()
		write := fullsize.Remote(run, outbox.New(Deposit.Ident, credit, outbox.Config{CacheBytes: 16 << 20}))
		total := func(line fullsize.Line) Total { return Total{line.Balance} }

		start := func() func(context.Context, Deposit) (outbox.Outcome[Total], error) {
			run.Go(outbox.NewSweeper(write, table).Run)
			lanes := ferry.PerKey(ferry.Config{Observer: run.Observer(), Values: ferry.NoValues}, accountOf, write.Provide(table).Call)
			run.CloseAtEnd(lanes.Close)
			return lanes.Submit
		}

		fullsize.Outbox[Total, Deposit, Total]{Write: write, Table: table, Input: depositOf, Row: total, State: total}.TestWith(run, start)
	})
}
