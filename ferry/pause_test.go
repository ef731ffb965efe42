package ferry_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/schedule"
)

// pausing returns a ferry whose calls run a function of the test, one for each key.
func pausing(t *testing.T, cfg ferry.Config, call func(ctx context.Context, key string) error) *ferry.Ferry[string, string, string] {
	return openPerKey(t, cfg, func(input string) string { return input }, func(ctx context.Context, key string, inputs []string) ([]string, error) {
		return inputs, call(ctx, key)
	})
}

// A call that pauses holds no slot, and takes its turn when it goes on.
func TestBackoffFreesSlots_APauseGivesTheSlotAway(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var order []string
		var mu sync.Mutex
		f := pausing(t, ferry.Config{MaxInFlight: 1}, func(ctx context.Context, key string) error {
			note := func(what string) {
				mu.Lock()
				defer mu.Unlock()
				order = append(order, key+what)
			}
			note(" begins")
			switch key {
			case "a":
				if err := schedule.Pause(ctx, time.Second); err != nil {
					return err
				}
			case "b":
				time.Sleep(3 * time.Second) // This is work, during which it keeps the slot.
			case "c":
				if err := schedule.Pause(ctx, 0); err != nil {
					return err
				}
			}
			note(" ends")
			return nil
		})
		go f.Submit(t.Context(), "a")
		synctest.Wait()
		go f.Submit(t.Context(), "b")
		synctest.Wait()
		go f.Submit(t.Context(), "c") // Its lane is ready before the call of a wants to go on.
		synctest.Wait()
		if s := f.Stats(); s.InFlight != 2 || s.Pausing != 1 || s.OldestPause != 0 {
			t.Errorf("got %+v, want two calls out, of which one pauses", s)
		}
		time.Sleep(500 * time.Millisecond)
		if s := f.Stats(); s.OldestPause != 500*time.Millisecond {
			t.Errorf("got a pause of %v, want half a second", s.OldestPause)
		}
		time.Sleep(time.Minute)
		want := "[a begins b begins b ends c begins c ends a ends]"
		mu.Lock()
		defer mu.Unlock()
		assert.Equal(t, fmt.Sprint(order), want)
	})
}

// Calls that hold something that others need keep their slots. Otherwise all would wait for
// one another.
func TestBackoffFreesSlots_HoldingKeepsTheSlot(t *testing.T) {
	t.Parallel()
	for name, holding := range map[string]bool{"holding": true, "not holding": false} {
		assert.RunInBubble(t, name, func(t *testing.T) {
			connections := make(chan struct{}, 2)
			f := pausing(t, ferry.Config{MaxInFlight: 2, BatchTimeout: 30 * time.Second}, func(ctx context.Context, key string) error {
				select {
				case connections <- struct{}{}:
					defer func() { <-connections }()
				case <-ctx.Done():
					return ctx.Err()
				}
				if holding {
					ctx = schedule.Holding(ctx)
				}
				return schedule.Pause(ctx, time.Second)
			})
			began := time.Now()
			var all sync.WaitGroup
			var failed atomic.Int64
			for _, key := range many("k", 8) {
				all.Go(func() {
					if _, err := f.Submit(t.Context(), key); err != nil {
						failed.Add(1)
					}
				})
			}
			all.Wait()
			if took := time.Since(began); holding && (took != 4*time.Second || failed.Load() > 0) {
				t.Errorf("took %v, and %d failed, want 4 s and none", took, failed.Load())
			} else if !holding && took < 30*time.Second {
				t.Errorf("took %v: this is what Holding is for", took)
			}
		})
	}
}

// No more calls pause than Config.MaxPausing. One more fails, with its last failure.
func TestBackoffFreesSlots_TooManyPauses(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		f := pausing(t, ferry.Config{MaxPausing: 1}, func(ctx context.Context, key string) error {
			_, err := schedule.RetryFailures[error](ctx, schedule.Spaced(time.Second), func(context.Context) (int, error) {
				return 0, errBoom
			})
			return err
		})
		go f.Submit(t.Context(), "a")
		synctest.Wait()
		if _, err := f.Submit(t.Context(), "b"); !errors.Is(err, ferry.ErrCrowded) || !errors.Is(err, errBoom) {
			t.Errorf("got %v, want the failure, and that it was too crowded to try again", err)
		}
	})
}

// A call of several goroutines has one slot. The first that pauses gives it away, and the
// first that goes on takes it again.
func TestBackoffFreesSlots_ACallOfSeveralGoroutines(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		f := pausing(t, ferry.Config{MaxInFlight: 1}, func(ctx context.Context, key string) error {
			if key != "a" {
				return nil
			}
			var all sync.WaitGroup
			for i := range 3 {
				all.Go(func() { schedule.Pause(ctx, time.Duration(1+i)*time.Second) })
			}
			all.Wait()
			return nil
		})
		go f.Submit(t.Context(), "a")
		synctest.Wait()
		if _, err := f.Submit(t.Context(), "b"); err != nil || f.Stats().Pausing != 1 {
			t.Errorf("got %v and %+v, want b carried while a pauses", err, f.Stats())
		}
		time.Sleep(1500 * time.Millisecond)
		if s := f.Stats(); s.Pausing != 0 || s.InFlight != 1 {
			t.Errorf("got %+v, want a to have its slot again", s)
		}
	})
}
