package ferry_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/lanedefaults"
	"github.com/goferry/goferry/internal/testenv/arrange"
	"github.com/goferry/goferry/schedule"
)

// stuckBelowZero returns a ferry whose calls for negative keys block until the test ends, and
// submits to n such keys.
func stuckBelowZero(t *testing.T, cfg ferry.Config, n int) *ferry.Ferry[int, int, int] {
	release := make(chan struct{})
	f := ferry.PerKey(lanedefaults.ForAnyStore(cfg), func(input int) int { return input }, func(_ context.Context, key int, inputs []int) ([]int, error) {
		if key < 0 {
			<-release
		}
		return inputs, nil
	})
	t.Cleanup(func() {
		close(release)
		if err := f.Close(context.Background()); err != nil || f.Stats().Stalled != 0 {
			t.Errorf("Close: got %v and %+v, want no error and nothing stalled", err, f.Stats())
		}
	})
	for i := range n {
		go f.Submit(context.Background(), -1-i)
	}
	pass(0)
	return f
}

func TestStalledCalls_GiveUpTheirSlots(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		cfg             ferry.Config
		stuck, inFlight int
		healthy         error
	}{
		"by default":        {ferry.Config{}, 100, 64, context.DeadlineExceeded},
		"as in a service":   {likeAService, 1000, 1000, nil},
		"beyond the limit":  {ferry.Config{MaxInFlight: 512, StallAfter: time.Millisecond}, 2000, 512 + 1024, context.DeadlineExceeded},
		"with explicit max": {ferry.Config{MaxInFlight: 8}, 20, 8, context.DeadlineExceeded},
		"switched off":      {ferry.Config{StallAfter: -1}, 100, 64, context.DeadlineExceeded},
	} {
		assert.RunInBubble(t, name, func(t *testing.T) {
			f := stuckBelowZero(t, tt.cfg, tt.stuck)
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			assert.ErrorIs(t, assert.Err(f.Submit(ctx, 1)), tt.healthy)
			pass(time.Second)
			assert.Equal(t, f.Stats().InFlight, tt.inFlight)
		})
	}
}

// More concurrency would only make the calls to an overloaded store time out.
func TestStalledCalls_AnOverloadedStoreGetsNoMoreCalls(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		store := make(chan struct{}, 1)
		f := openPerKey(t, ferry.Config{StallAfter: 250 * ms}, func(input int) int { return input }, func(_ context.Context, _ int, inputs []int) ([]int, error) {
			store <- struct{}{}
			time.Sleep(50 * time.Millisecond)
			<-store
			return inputs, nil
		})
		for key := range 1000 {
			go f.Submit(context.Background(), key)
		}
		pass(20 * time.Second)
		assert.Equal(t, f.Stats().InFlight, 64)
	})
}

func TestStalledCalls_LeaveTheReservedCapacity(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		f := stuckBelowZero(t, ferry.Config{MaxQueued: 40, StallAfter: 250 * ms}, 20)
		pass(time.Second)
		for i := range 100 {
			go f.Submit(context.Background(), -1-i%20)
			pass(0)
		}
		if _, errs := f.SubmitAll(t.Context(), []int{0, 1, 2, 3, 4, 5, 6, 7, 8, 9}); errors.Join(errs...) != nil || f.Stats().Queued != 30 {
			t.Errorf("got %v and %d queued, want no error and 30", errors.Join(errs...), f.Stats().Queued)
		}
	})
}

func TestLive(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		f := stuckBelowZero(t, ferry.Config{}, 3)
		want := func(when string, live bool) {
			if err := f.Live(); (err == nil) != live {
				t.Errorf("%s: got %v, want live: %v", when, err, live)
			}
		}
		pass(90 * time.Second)
		want("a minute after the deadline", true)
		pass(time.Second)
		want("later", false)
		assert.NoError(t, assert.Err(f.Submit(t.Context(), 1)))
		want("after another key has made progress", true)
		pass(time.Minute)
		want("a minute after that progress", true)
		pass(time.Second)
		want("later still", false)
	})
}

// The call fails at an earlier deadline than the batch's, as that of a pipeline does.
func TestShrinkingBatches_GrowAgainAfterATimeout(t *testing.T) {
	t.Parallel()
	for each, want := range map[time.Duration][]int{100 * time.Millisecond: {256, 128, 128}, time.Second: {256, 15, 17}} {
		assert.RunInBubble(t, fmt.Sprint(each), func(t *testing.T) {
			var cost atomic.Int64
			cost.Store(int64(each))
			var sizes []int
			f := openPerKey(t, ferry.Config{Linger: arrange.Linger}, func(int) int { return 0 }, func(_ context.Context, _ int, inputs []int) ([]int, error) {
				sizes = append(sizes, len(inputs))
				took := time.Duration(cost.Load()) * time.Duration(len(inputs))
				if time.Sleep(took); took > 22*time.Second {
					return nil, context.DeadlineExceeded
				}
				return inputs, nil
			})
			retry := schedule.Spaced(4 * time.Minute).And(schedule.Recurs(3)) // The lane disappears meanwhile. A batch that has grown may time out again.
			var callers sync.WaitGroup
			for i := range 256 {
				callers.Go(func() {
					assert.NoError(t, assert.Err(schedule.Retry(t.Context(), retry, func(ctx context.Context) (int, error) { return f.Submit(ctx, i) })))
				})
			}
			callers.Wait()
			if !slices.Equal(sizes[:min(3, len(sizes))], want) {
				t.Errorf("batch sizes: got %v, want %v first", sizes, want)
			}
			cost.Store(int64(time.Millisecond))
			sizes = nil
			f.SubmitAll(t.Context(), make([]int, 1000))
			if got := slices.Max(sizes); got != 256 {
				t.Errorf("after the recovery: got batches of %v, want some of 256", sizes)
			}
		})
	}
}

// The first call outlasts its BatchTimeout of a second, but reports no timeout. The next batch is smaller anyway.
func TestShrinkingBatches_AfterACallThatIgnoresItsDeadline(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		took time.Duration
		err  error
	}{
		"it fails within the grace": {1500 * ms, errBoom},
		"it succeeds when overdue":  {3 * time.Second, nil},
	}
	for name, tt := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			var sizes []int
			f := ferry.Keyless(ferry.Config{MaxInFlight: 1, BatchTimeout: time.Second, Values: ferry.NoValues}, func(_ context.Context, inputs []int) ([]int, error) {
				sizes = append(sizes, len(inputs))
				if len(sizes) > 1 {
					return inputs, nil
				}
				time.Sleep(tt.took)
				return inputs, tt.err
			})

			f.SubmitAll(t.Context(), upTo(12))
			f.SubmitAll(t.Context(), upTo(12))

			assert.Must(t, f.Close(t.Context()))
			assert.Equal(t, sizes[1] <= 4, true)
		})
	}
}

// The last place in the queue is reserved for keys that are not stalled.
func TestAKeyMayUseTheReserveAgainWhenItsStalledCallReturns(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{MaxQueued: 4, MaxQueuedPerKey: 3, Overflow: ferry.Wait, StallAfter: time.Second})
		p.submit("a1", "b1", "b2", "b3", "b4")
		pass(time.Second)
		p.submit("a2")
		p.wantStats(1, 3, 2)

		p.land("a")

		p.wantOut("a2", "b1")
		p.landAll()
	})
}
