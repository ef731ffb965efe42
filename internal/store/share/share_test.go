package share_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/share"
	"github.com/goferry/goferry/schedule"
)

const slow = 200 * time.Millisecond

func keyOf(n int) share.Key { return share.Key{Key: fmt.Sprint(n)} }

// taking returns a call that takes d, unless it is cancelled.
func taking(d time.Duration) func(context.Context) error {
	return func(ctx context.Context) error {
		if schedule.Sleep(ctx, d) != nil {
			return context.Cause(ctx)
		}
		return nil
	}
}

// Calls that hang are replaced up to a bound and end at their deadline, although their callers
// have none. Their outcome is unknown, so they do not run again.
func TestBoundedSharedCalls_HangingCalls(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int64
		g := share.New(share.Config[bool]{Workers: 1, Max: 1, Slow: slow, Timeout: time.Minute, Run: func(ctx context.Context, hang []bool) []error {
			if calls.Add(1); hang[0] {
				return []error{taking(time.Hour)(ctx)}
			}
			return []error{nil}
		}})
		defer g.Close()
		for range 2 { // The second round finds the bound restored.
			calls.Store(0)
			var all sync.WaitGroup
			for n := range 4 {
				if began := time.Now(); n < 3 && (g.Do(t.Context(), false) != nil || time.Since(began) > slow) {
					t.Errorf("beside %d hanging calls, a healthy one took %v", n, time.Since(began))
				}
				all.Go(func() {
					if err := g.Do(t.Context(), true); !errors.Is(err, context.DeadlineExceeded) {
						t.Errorf("got %v, want the deadline of the call", err)
					}
				})
				synctest.Wait()
			}
			time.Sleep(time.Second)
			running := calls.Load() - 3
			if all.Wait(); running != 3 || calls.Load() != 7 {
				t.Errorf("got %d hanging calls at once and %d calls in all, want 3 and 7", running, calls.Load())
			}
		}
	})
}

// Law StuckKeys: only a key's own timeout sets it apart, not a slow or failed call that it has shared.
func TestSuspectsRunAloneUntilTheySucceed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		gate, result := share.NewGate(3), share.ErrAlone
		g := share.New(share.Config[int]{Workers: 1, Max: 1, Slow: slow, Gate: gate, Key: keyOf, Run: func(context.Context, []int) []error {
			time.Sleep(time.Second)
			return []error{result}
		}})
		defer g.Close()
		assert.ErrorIs(t, g.Do(t.Context(), 1), share.ErrAlone)
		result = nil
		assert.NoError(t, g.Do(t.Context(), 1))
		for _, step := range [][2]error{{share.ErrClosed, nil}, {context.DeadlineExceeded, share.ErrAlone}, {share.ErrClosed, share.ErrAlone}, {nil, nil}} {
			assert.ErrorIs(t, gate.Do(t.Context(), keyOf(1), 0, func(context.Context) error { time.Sleep(time.Second); return step[0] }), step[0])
			assert.ErrorIs(t, g.Do(t.Context(), 1), step[1])
		}
	})
}

// Each operation gets the batch that it ran in as its error.
func TestRetryInHalves(t *testing.T) {
	t.Parallel()
	run := func(batch []int) []error { return slices.Repeat([]error{fmt.Errorf("%v", batch)}, len(batch)) }
	halves := func(rest []int) []error { return share.Halves(rest, run) }
	assert.Equal(t, fmt.Sprint(share.Retry([]int{0, 1, 2, 3}, []error{nil, share.ErrClosed, nil, nil}, nil, halves), halves([]int{4})), "[[0] closed [2 3] [2 3]] [[4]]")
}
