package ferry_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
)

// loadFrom looks all keys up in next, and returns the results as those of another lookup.
func loadFrom(ctx context.Context, next *loader, keys []int) (map[int]int, error) {
	found, errs := next.SubmitAll(ctx, keys)

	values := map[int]int{}
	for i, key := range keys {
		values[key] = found[i].Value
	}
	return values, ferry.InputErrors(errs)
}

// countingContext counts the calls of its method Value.
type countingContext struct {
	context.Context
	calls *atomic.Int64
}

func (c countingContext) Value(key any) any {
	c.calls.Add(1)
	return c.Context.Value(key)
}

// The last of three loaders fails for one input. That error must reach only its own caller.
func TestPoisonAcrossKeys_NestedLoadersHaveALinearCost(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		const size = 256
		store := &pickyStore{err: errTooLarge}
		third := openLookup(t, ferry.Config{Values: ferry.FirstCaller}, store.getMany)
		second := openLookup(t, ferry.Config{Values: ferry.FirstCaller}, func(ctx context.Context, keys []int) (map[int]int, error) { return loadFrom(ctx, third, keys) })
		first := openLookup(t, ferry.Config{Values: ferry.FirstCaller}, func(ctx context.Context, keys []int) (map[int]int, error) { return loadFrom(ctx, second, keys) })
		ctx := countingContext{t.Context(), &atomic.Int64{}}

		found, errs := first.SubmitAll(ctx, upTo(size))

		assert.EqualSlices(t, failedInputs(upTo(size), errs), []int{poison})
		assert.Equal(t, found[size-1].Value, size-1)
		if got := ctx.calls.Load(); got > 4*size {
			t.Errorf("got %d calls of Value, want at most %d", got, 4*size)
		}
	})
}

// mutualLoaders returns two loaders that look a positive key up by asking the other for its negation.
func mutualLoaders(t *testing.T, cfg ferry.Config) (pair [2]*loader) {
	for i := range pair {
		pair[i] = openLookup(t, cfg, func(ctx context.Context, keys []int) (map[int]int, error) {
			time.Sleep(10 * ms)
			for _, key := range keys {
				if key < 0 {
					continue
				}
				if _, err := pair[1-i].Submit(ctx, -key); err != nil {
					return nil, err
				}
			}
			return identities(keys), nil
		})
	}
	return pair
}

// Each loader's only slot waits for a slot of the other. The manual describes how that ends, and what avoids it.
func TestLoadersThatUseEachOther(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		cfg      ferry.Config
		patience time.Duration
		want     error
		took     time.Duration
	}{
		"until BatchTimeout":      {ferry.Config{MaxInFlight: 1}, time.Hour, context.DeadlineExceeded, 30 * time.Second},
		"until the callers leave": {ferry.Config{MaxInFlight: 1}, 5 * time.Second, context.DeadlineExceeded, 5 * time.Second},
		"with StallAfter":         {ferry.Config{MaxInFlight: 1, StallAfter: 100 * ms}, time.Hour, nil, 110 * ms},
	}
	for name, tt := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			pair, began := mutualLoaders(t, tt.cfg), time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), tt.patience)
			defer cancel()

			var callers sync.WaitGroup
			for _, l := range pair {
				callers.Go(func() { assert.ErrorIs(t, assert.Err(l.Submit(ctx, 1)), tt.want) })
			}
			callers.Wait()
			assert.Equal(t, time.Since(began), tt.took)

			for _, l := range pair {
				assert.NoError(t, assert.Err(l.Submit(t.Context(), 2)))
			}
			assert.Equal(t, time.Since(began) < tt.took+time.Second, true)
		})
	}
}

// The second loader's batch has a caller from inside the first, and one whose input needs the first.
func TestPoisonAcrossKeys_ANeighbourInsideAnotherLoaderFailsNoLookup(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		pair := mutualLoaders(t, ferry.Config{Linger: 100 * ms})

		var callers sync.WaitGroup
		for _, l := range pair {
			callers.Go(func() { assert.NoError(t, assert.Err(l.Submit(t.Context(), 1))) })
			time.Sleep(50 * ms)
		}
		callers.Wait()
	})
}
