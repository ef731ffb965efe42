package throttle_test

import (
	"context"
	"runtime"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/lanedefaults"
	"github.com/goferry/goferry/schedule"
	"github.com/goferry/goferry/throttle"
)

// lanesOf returns a ferry whose inputs are their own keys.
func lanesOf(config ferry.Config, call func(ctx context.Context, key int) error) *ferry.Ferry[int, int, int] {
	return ferry.PerKey(lanedefaults.ForAnyStore(config), func(key int) int { return key }, func(ctx context.Context, key int, inputs []int) ([]int, error) {
		return inputs, call(ctx, key)
	})
}

func upTo(n int) []int {
	keys := make([]int, n)
	for i := range keys {
		keys[i] = i
	}
	return keys
}

// Laws ThrottlingOnlyDelays and ContainedThrottling: the first request of each batch is throttled
// for a second.
func TestThrottlingOnlyDelays_WhichBatchesKeepTheirSlots(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		config   ferry.Config
		holding  bool
		keys     int
		inFlight int
	}{
		"one slot":              {ferry.Config{MaxInFlight: 1}, false, 10, 1},
		"three slots":           {ferry.Config{MaxInFlight: 3}, false, 10, 3},
		"a negative StallAfter": {ferry.Config{MaxInFlight: 3, StallAfter: -1}, false, 10, 3},
		"with StallAfter":       {ferry.Config{MaxInFlight: 3, StallAfter: time.Minute}, false, 10, 10},
		"under Holding":         {ferry.Config{MaxInFlight: 3, StallAfter: time.Minute}, true, 10, 3},
		"beyond MaxPausing":     {ferry.Config{MaxInFlight: 3, StallAfter: time.Minute, MaxPausing: 2}, false, 10, 5},
		"a full window":         {ferry.Config{MaxInFlight: 1, StallAfter: time.Minute}, false, 100, 17},
	}
	for name, tt := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			lanes := lanesOf(tt.config, func(ctx context.Context, _ int) error {
				if tt.holding {
					ctx = schedule.Holding(ctx)
				}
				return assert.Err(replies(ctx, throttled{time.Second}, nil))
			})
			time.AfterFunc(500*ms, func() { assert.Equal(t, lanes.Stats().InFlight, tt.inFlight) })

			_, errs := lanes.SubmitAll(t.Context(), upTo(tt.keys))

			for _, err := range errs {
				assert.NoError(t, err)
			}
			assert.Must(t, lanes.Close(t.Context()))
		})
	}
}

// One batch in ten calls a service that always throttles. The others do not use Retry.
func TestThrottlingOnlyDelays_BatchesWithoutRetryKeepTheirSpeed(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		lanes := lanesOf(ferry.Config{}, func(ctx context.Context, key int) error {
			time.Sleep(100 * ms)
			if key%10 == 0 {
				return assert.Err(replies(ctx, throttled{}))
			}
			return nil
		})
		defer lanes.Close(t.Context())

		calls := offer(load{perSecond: 50, lasts: 30 * time.Second, keys: manyKeys}, func(ctx context.Context, in input) error {
			return assert.Err(lanes.Submit(ctx, in.key))
		})

		calls.where(func(c call) bool { return c.key%10 != 0 }).wantSuccessWithin(t, 200*ms)
	})
}

// The inputs fit the quota only if they form batches. The reads are always served, which is no sign of spare capacity.
func TestThrottlingOnlyDelays_InputsFormBatchesThatFitAQuotaOfWrites(t *testing.T) {
	t.Parallel()
	for name, reads := range map[string]int{"one read": 1, "two reads": 2, "three reads": 3} {
		assert.RunInBubble(t, name, func(t *testing.T) {
			store := withQuotaOfCommits()
			lanes := lanesOf(ferry.Config{}, func(ctx context.Context, key int) error {
				for range reads {
					assert.NoError(t, store.admit(ctx, "read", strconv.Itoa(key)))
				}
				return store.admit(ctx, "commit", strconv.Itoa(key))
			})
			defer lanes.Close(t.Context())

			calls := offer(load{perSecond: 60, lasts: 50 * time.Second, keys: 40}, func(ctx context.Context, in input) error {
				return assert.Err(lanes.Submit(ctx, in.key))
			})

			// About 1 % fail, and over 15 % if the reads keep the window open.
			failed := calls.where(func(c call) bool { return c.err != nil })
			if len(failed) > len(calls)/20 {
				t.Errorf("%d of %d calls failed, want at most 5 %%: %v", len(failed), len(calls), failed[0].err)
			}
		})
	}
}

// A ferry that is never idle gets a burst some time after its only throttle.
func TestThrottlingOnlyDelays_AThrottleIsForgotten(t *testing.T) {
	t.Parallel()
	for after, want := range map[time.Duration]bool{29 * time.Second: false, 31 * time.Second: true} {
		assert.RunInBubble(t, after.String(), func(t *testing.T) {
			lanes := lanesOf(ferry.Config{MaxInFlight: 200, BatchTimeout: -1}, func(ctx context.Context, key int) error {
				defer time.Sleep(time.Minute)
				if key < 0 {
					return assert.Err(replies(ctx, throttled{}, nil))
				}
				return nil
			})
			defer lanes.Close(t.Context())

			go lanes.Submit(t.Context(), -1)
			time.Sleep(after)
			go lanes.SubmitAll(t.Context(), upTo(100))
			synctest.Wait()

			assert.Equal(t, lanes.Stats().Queued == 0, want)
		})
	}
}

func TestNothingIsResentForCallersThatHaveLeft(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var attempts int
		lanes := lanesOf(ferry.Config{}, func(ctx context.Context, _ int) (err error) {
			attempts, err = replies(ctx, throttled{time.Second})
			return err
		})
		ctx, cancel := context.WithTimeout(t.Context(), 500*ms)
		defer cancel()

		assert.ErrorIs(t, assert.Err(lanes.Submit(ctx, 1)), context.DeadlineExceeded)

		assert.Must(t, lanes.Close(t.Context()))
		assert.Equal(t, attempts, 2) // The second was already waiting for its pause.
	})
}

func TestAContextThatOutlivesItsBatchStillResends(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var kept context.Context
		lanes := lanesOf(ferry.Config{}, func(ctx context.Context, _ int) error {
			kept = context.WithoutCancel(ctx)
			return nil
		})
		defer lanes.Close(t.Context())
		assert.Must(t, assert.Err(lanes.Submit(t.Context(), 1)))

		assert.NoError(t, assert.Err(replies(kept, throttled{}, nil)))
	})
}

// The timer of the window is still armed when the ferry is dropped.
func TestIdleKeysCostNothing_AThrottledFerryNeedsNoClose(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		serveRequest := func() weak.Pointer[ferry.Ferry[int, int, int]] {
			lanes := lanesOf(ferry.Config{}, func(ctx context.Context, _ int) error {
				return assert.Err(replies(ctx, throttled{}, nil))
			})
			assert.Must(t, assert.Err(lanes.Submit(t.Context(), 1)))
			return weak.Make(lanes)
		}

		dropped := serveRequest()
		time.Sleep(300 * ms) // The workers exit.
		synctest.Wait()
		for range 4 { // A sync.Pool holds its owner for two cycles.
			runtime.GC()
		}

		assert.Equal(t, dropped.Value(), nil)
		time.Sleep(time.Hour) // The timer finds no ferry.
	})
}

// The first batch closes the window, and then hangs.
func TestThrottlingOnlyDelays_AStuckBatchDoesNotKeepTheWindowClosed(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		stuck := make(chan struct{})
		var released atomic.Bool
		lanes := lanesOf(ferry.Config{}, func(ctx context.Context, key int) error {
			if key > 0 {
				return nil
			}
			for range 40 {
				assert.NoError(t, assert.Err(replies(ctx, throttled{}, nil)))
			}
			close(stuck)
			defer released.Store(true)
			return assert.Err(throttle.Retry(ctx, isThrottle, func(ctx context.Context) (int, error) {
				return 0, schedule.Sleep(ctx, 3*time.Second)
			}))
		})
		defer lanes.Close(t.Context())
		go lanes.Submit(t.Context(), 0)
		<-stuck
		time.AfterFunc(500*ms, func() { assert.Equal(t, lanes.Stats().Queued, 1) })

		assert.NoError(t, assert.Err(lanes.Submit(t.Context(), 1)))

		assert.Equal(t, released.Load(), false)
	})
}
