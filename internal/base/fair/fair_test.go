package fair_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/internal/base/fair"
)

func TestHangingOperationsAreBounded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		pool, began := fair.NewPool(2, 4, time.Second), time.Now()
		var last *fair.Slot
		for i := range 6 {
			last, _ = pool.Acquire(t.Context())
			if got, want := time.Since(began), time.Duration(i/2)*time.Second; got != want {
				t.Errorf("got slot %d after %v, want %v", i, got, want)
			}
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		if _, err := pool.Acquire(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v beyond the bound, want the deadline", err)
		}
		time.AfterFunc(time.Minute, func() { pool.Release(last, false) })
		if _, err := pool.Acquire(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

func TestTheLimitHoldsWhenAllAreSlow(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		pool := fair.NewPool(8, 1000, 50*time.Millisecond)
		var running atomic.Int64
		var all sync.WaitGroup
		for range 500 {
			slot, _ := pool.Acquire(t.Context())
			running.Add(1)
			all.Go(func() {
				time.Sleep(time.Second)
				running.Add(-1)
				pool.Release(slot, true)
			})
		}
		if got := running.Load(); got > 8 {
			t.Errorf("got %d operations at once, want at most 8", got)
		}
		all.Wait()
	})
}
