package ferry_test

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/arrange"
)

// ofTenant returns the context of a request that has its own pointer to the number of its tenant.
func ofTenant(t *testing.T, number int) context.Context {
	return context.WithValue(t.Context(), tag{}, &number)
}

// tenantOf is a batch function that returns the tenant of its context for each input, or 0 if there is none.
func tenantOf(ctx context.Context, inputs []int) ([]int, error) {
	tenant := 0
	if pointer := ctx.Value(tag{}); pointer != nil {
		tenant = *pointer.(*int)
	}
	return slices.Repeat([]int{tenant}, len(inputs)), nil
}

// submitTogether submits each caller's index, in order and at one instant, and returns the outputs. They must all succeed.
func submitTogether(t *testing.T, f *writer, callers ...context.Context) []int {
	t.Helper()
	outs := make([]int, len(callers))

	var calls []func()
	for i, ctx := range callers {
		calls = append(calls, func() {
			var err error
			outs[i], err = f.Submit(ctx, i)
			assert.NoError(t, err)
		})
	}
	arrange.OneBatch(t, calls...)
	return outs
}

// The tenant is in the key, and each request has its own pointer to it.
func TestChosenValues_PerKeyCanKeepTheFirstCallers(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		first, second := ofTenant(t, 7), ofTenant(t, 7)
		noKey := func(int) struct{} { return struct{}{} }
		config := ferry.Config{Linger: arrange.Linger, Values: ferry.FirstCaller}
		f := ferry.PerKey(config, noKey, func(ctx context.Context, _ struct{}, inputs []int) ([]int, error) {
			assert.Equal(t, ctx.Value(tag{}), first.Value(tag{}))
			return tenantOf(ctx, inputs)
		})

		assert.EqualSlices(t, submitTogether(t, f, first, second), []int{7, 7})
		assert.Must(t, f.Close(t.Context()))
	})
}

func TestChosenValues_ThereIsNoDefault(t *testing.T) {
	t.Parallel()
	const step = "add `Values: ferry.NoValues,` to the Config"
	same := func(input int) int { return input }
	call := func(ctx context.Context, _ int, inputs []int) ([]int, error) { return tenantOf(ctx, inputs) }

	assert.Panics(t, step, func() { ferry.PerKey(ferry.Config{}, same, call) })
	assert.Panics(t, step, func() { ferry.PerKeyWeighed(ferry.Config{}, same, same, call) })
	assert.Panics(t, step, func() { ferry.Keyless(ferry.Config{}, tenantOf) })
	assert.Panics(t, step, func() { ferry.Lookup(ferry.Config{}, (&pickyStore{}).getMany) })
}

// The first 64 callers get a slot each, and the others share a batch. Each request has its own pointer to one tenant.
func TestChosenValues_LoadDoesNotChangeThem(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		values func([]context.Context) context.Context
		want   int
	}{
		"NoValues":    {ferry.NoValues, 0},
		"FirstCaller": {ferry.FirstCaller, 7},
	}
	for name, tt := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			var calls atomic.Int64
			f := ferry.Keyless(ferry.Config{Values: tt.values}, func(ctx context.Context, inputs []int) ([]int, error) {
				calls.Add(1)
				time.Sleep(10 * ms)
				return tenantOf(ctx, inputs)
			})

			callers := make([]context.Context, 200)
			for i := range callers {
				callers[i] = ofTenant(t, 7)
			}

			assert.EqualSlices(t, submitTogether(t, f, callers...), slices.Repeat([]int{tt.want}, len(callers)))
			assert.Equal(t, calls.Load(), 64+1)
			assert.Must(t, f.Close(t.Context()))
		})
	}
}

// The resolvers of one request share its values and its cancellation, but only the values reach the call.
func TestChosenValues_TheCallersCancellationIsNoValue(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		request, cancel := context.WithCancelCause(tagged("acme"))
		f := openKeyless(t, ferry.Config{Linger: arrange.Linger, Values: ferry.FirstCaller}, func(ctx context.Context, inputs []int) ([]int, error) {
			cancel(errBoom)
			synctest.Wait()

			assert.NoError(t, context.Cause(ctx))
			derived, stop := context.WithCancel(ctx)
			defer stop()
			assert.NoError(t, derived.Err())
			assert.Equal(t, derived.Value(tag{}), "acme")
			return inputs, nil
		})

		for i := range 2 {
			go f.Submit(context.WithValue(request, parcelKey{}, i), i)
		}
		time.Sleep(time.Second)

		assert.ErrorIs(t, context.Cause(request), errBoom)
	})
}

func TestChosenValues_EachPartOfASplitBatchHasItsOwn(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		f := openKeyless(t, ferry.Config{Linger: arrange.Linger, Values: ferry.FirstCaller}, func(ctx context.Context, inputs []int) ([]int, error) {
			if len(inputs) > 2 {
				return nil, &divisible{culprit: -1}
			}
			return tenantOf(ctx, inputs)
		})

		outs := submitTogether(t, f, ofTenant(t, 1), ofTenant(t, 2), ofTenant(t, 3), ofTenant(t, 4))

		assert.EqualSlices(t, outs, []int{1, 1, 3, 3})
	})
}

func TestChosenValues_ReentryIsRefusedWithoutThem(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var outer *writer
		inner := openKeyless(t, ferry.Config{Linger: arrange.Linger, Values: ferry.NoValues}, func(ctx context.Context, inputs []int) ([]int, error) {
			assert.Equal(t, len(inputs), 2)
			return inputs, assert.Err(outer.Submit(ctx, 1))
		})
		outer = openKeyless(t, ferry.Config{Values: ferry.NoValues}, func(inside context.Context, inputs []int) ([]int, error) {
			return inputs, assert.Err(inner.Submit(inside, 1))
		})
		go inner.Submit(t.Context(), 2)
		synctest.Wait()

		_, err := outer.Submit(t.Context(), 1)

		assert.ErrorIs(t, err, ferry.ErrReentrant)
	})
}

// Each of three stages hands its inputs to the next in the background, so the callers of a batch are themselves batches.
func TestChosenValues_StagesDoNotMultiplyLookups(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var asked atomic.Int64
		var lookups []int64 // of each stage
		var pending sync.WaitGroup

		var first *writer
		for range 3 {
			next := first
			first = openKeyless(t, ferry.Config{Linger: arrange.Linger, Values: ferry.FirstCaller}, func(ctx context.Context, inputs []int) ([]int, error) {
				before := asked.Load()
				assert.Equal(t, ctx.Value(tag{}), "acme")
				lookups = append(lookups, asked.Load()-before)

				for i := 0; next != nil && i < len(inputs); i++ {
					pending.Go(func() { assert.NoError(t, assert.Err(next.Submit(context.WithoutCancel(ctx), i))) })
				}
				return inputs, nil
			})
		}

		for i := range 10 {
			pending.Go(func() { assert.NoError(t, assert.Err(first.Submit(countingContext{tagged("acme"), &asked}, i))) })
		}
		pending.Wait()

		assert.EqualSlices(t, lookups, []int64{1, 1, 1})
	})
}
