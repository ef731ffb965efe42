package projected_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/arrange"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

func requestRetry(t *testing.T, store ledger, key string) {
	t.Helper()
	assert.Must(t, store.(*memory.LogStore[string, int, string, int]).Retry(t.Context(), key, "shelf"))
}

// hourly returns a sweeper that scans every second, and backs off for at least half an hour.
func (s *shelf) hourly(view shelfView) *projected.Sweeper[string, string] {
	sweeper := s.sweeper(view)
	sweeper.Every, sweeper.MinBackoff, sweeper.MaxBackoff = schedule.Spaced(time.Second), time.Hour, time.Hour
	return sweeper
}

func TestRetryEndsTheBackoff(t *testing.T) {
	onEmptyShelf(t, func(t *testing.T, s *shelf) {
		s.commitOnly(t, 0, 1)
		var attempts atomic.Int32
		defer sweep(t, s.hourly(guardedView(func(context.Context, shelfRows) error {
			if attempts.Add(1) <= 2 {
				return errRow
			}
			return nil
		}).Strict()))()
		for range 2 { // Each request causes one attempt.
			s.wantAfter(t, time.Minute, 0, errRow.Error())
			requestRetry(t, s.ledger, "k")
		}
		s.wantAfter(t, time.Second, 1, "")
	})
}

type countedReads struct {
	ledger
	reads atomic.Int32
}

func (c *countedReads) Read(ctx context.Context, key string) (txLog, error) {
	c.reads.Add(1)
	return c.ledger.Read(ctx, key)
}

func TestBlockedKeysArePolledInTurn(t *testing.T) {
	onEmptyShelf(t, func(t *testing.T, s *shelf) {
		store := &countedReads{ledger: s.ledger}
		s.ledger, s.fail = store, refuse(func(int) bool { return true })
		s.commitOnly(t, 0, 1)
		for key := range 79 {
			mustCall(t, stock.Fold.Provide(s).Call, fmt.Sprint(key), postings(0, 1))
		}
		sweep(t, s.hourly(onShelf.Strict()))
		arrange.AwaitFirstSweep()
		store.reads.Store(0)
		pass(10 * time.Second)
		assert.Equal(t, store.reads.Load(), 80)
		s.failing(healthy)
		requestRetry(t, store.ledger, "k")
		s.wantAfter(t, 10*time.Second, 1, "")
	})
}

func TestRetriesOfSkippedEntriesYieldToCalls(t *testing.T) {
	onEmptyShelf(t, func(t *testing.T, s *shelf) {
		write := stockOn(guardedView(func(ctx context.Context, _ shelfRows) error { return schedule.Sleep(ctx, time.Second) }))
		s.fail = refuse(func(n int) bool { return n > 0 })
		mustCall(t, write.Provide(s).Call, "k", postings(0, 20))
		s.failing(healthy)
		time.Sleep(time.Minute)
		sweep(t, projected.NewSweeper(write, s, onShelf.PendingKeys))
		arrange.AwaitFirstSweep()
		if got, err := write.Provide(s).Call(t.Context(), "k", postings(20, 21)); err != nil || got[0].Status != projected.Projected {
			t.Errorf("got %v, %v, want it projected", got, err)
		}
		s.wantAfter(t, time.Minute, 21, "")
	})
}
