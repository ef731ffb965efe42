package postgres_test

import (
	"context"
	"errors"
	"iter"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
)

// externalView stands for a view in another system. It keeps the first number that it is given for the ID x.
type externalView struct {
	down      bool
	numberOfX atomic.Int64
}

func (v *externalView) put(id string, number int) error {
	if v.down {
		return errors.New("the view is down")
	}
	if id == "x" {
		v.numberOfX.CompareAndSwap(0, int64(number))
	}
	return nil
}

// publishers are designs that project to an external view, and run a sweeper until the test ends.
var publishers = map[string]func(t *testing.T, db *postgres.DB, kind string, view *externalView) numbering{
	"rows":    publishByRows,
	"tail":    publishByTail,
	"awaited": publishByAwaitedView,
}

func sweepDuring(t *testing.T, sweeper *projected.Sweeper[string, string]) {
	var sweeping sync.WaitGroup
	sweeping.Go(func() { _ = sweeper.Run(t.Context()) })
	t.Cleanup(sweeping.Wait)
}

func (v *externalView) putAll(rows []idLogRow) (errs []error) {
	for _, row := range rows {
		errs = append(errs, v.put(row.ID, row.Entry))
	}
	return errs
}

func publishByRows(t *testing.T, db *postgres.DB, kind string, view *externalView) numbering {
	rowsOf := func(record idList) iter.Seq2[string, idLogRow] {
		return func(yield func(string, idLogRow) bool) {
			for i, id := range record.Body {
				if !yield(id, idLogRow{ID: id, Entry: i + 1}) {
					return
				}
			}
		}
	}
	missing := func(_ idStore, _ context.Context, _ string, record idList) ([]string, error) { return record.Body, nil }
	put := func(_ idStore, _ context.Context, _ string, rows []idLogRow) []error { return view.putAll(rows) }

	write := projected.New(numberIDs, idList.Pending, projected.Rows(rowsOf, missing, put, idStore.Project))
	store := newIDStore(db, kind)
	sweepDuring(t, projected.NewSweeper(write, store, idStore.PendingKeys))
	return numberingOf(write.Provide(store).Call, numberIn)
}

func publishByTail(t *testing.T, db *postgres.DB, kind string, view *externalView) numbering {
	tail := projected.Tail("view", func(_ idLogs, _ context.Context, _ string, rows []idLogRow) []error { return view.putAll(rows) })
	store := durable.NewLog[string, int, string, int](db.Kind(kind))
	n := numberWithView(t, db, kind, tail)
	sweepDuring(t, projected.NewSweeper(numberOnLogs(tail), store, tail.PendingKeys))
	return n
}

func publishByAwaitedView(t *testing.T, db *postgres.DB, kind string, view *externalView) numbering {
	return numberByServiceWith(t, db, kind, goferry.AwaitedView("view", func(_ context.Context, entries []goferry.Entry[int]) error {
		for _, entry := range entries {
			if err := view.put(entry.ID, entry.Events[0]); err != nil {
				return err
			}
		}
		return nil
	}))
}

// Only the primary has the input x when a sweeper finds it. After the failover, y takes its number.
func TestDurableAnswers_ASweeperPublishesNothingThatAFailoverLoses(t *testing.T) {
	t.Parallel()
	ctx, c := t.Context(), newSynchronousCluster(t)

	views, survivors := map[string]*externalView{}, map[string]numbering{}
	for name, start := range publishers {
		views[name] = new(externalView)
		survivors[name] = start(t, c.process("application_name", name), name, views[name])
	}

	c.standby.Quit()
	interrupted := c.interrupted()
	t.Run("a process commits x and ends", func(t *testing.T) {
		for name, start := range publishers {
			assert.Equal(t, assert.Value(start(t, interrupted, name, &externalView{down: true}).submit(ctx, "x")), 1)
		}
	})
	for name := range publishers {
		storetest.Until(t, "a visit that waits for the standby", func() bool { return c.isWaiting(name) })
	}

	c.failOver()
	for name, survivor := range survivors {
		t.Run(name, func(t *testing.T) {
			for _, id := range []string{"y", "x"} {
				storetest.Until(t, "an acknowledgement", func() bool { return assert.Err(survivor.submit(ctx, id)) == nil })
			}
			storetest.Until(t, "x in the view", func() bool { return views[name].numberOfX.Load() != 0 })
			assert.Equal(t, views[name].numberOfX.Load(), 2)
		})
	}
}

func TestAResumeWithoutAStandbyCommitsNoBarrier(t *testing.T) {
	t.Parallel()
	ctx, db := t.Context(), newDB(t, nil)
	store := newIDStore(db, "test")
	assert.Value(numberIDs.Provide(store).Call(ctx, "k", []string{"x"}))

	assert.Value(projected.WholeRecord(numberIDs, idList.Pending, idStore.Project).Provide(store).Resume(ctx, "k"))
	assert.Equal(t, assert.Value(store.Read(ctx, "k")).Pending(), false)
	assert.Equal(t, db.Barriers(), 0)
}
