package ferry_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
)

// tenantOf is a batch function that returns the tag of its context for each input.
func tenantOf(ctx context.Context, inputs []int) ([]any, error) {
	return slices.Repeat([]any{ctx.Value(tag{})}, len(inputs)), nil
}

// submitTogether submits each caller's index, in order and at one instant, and returns the outputs. They must all succeed.
func submitTogether[O any](t *testing.T, f *ferry.Ferry[struct{}, int, O], callers ...context.Context) []O {
	t.Helper()
	outs := make([]O, len(callers))

	var all sync.WaitGroup
	for i, ctx := range callers {
		all.Go(func() {
			var err error
			outs[i], err = f.Submit(ctx, i)
			assert.NoError(t, err)
		})
		synctest.Wait()
	}
	all.Wait()
	return outs
}

// The tenant is in the key, and each request has its own pointer to it.
func TestPerKeyKeepsTheFirstCallersValues(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		noKey := func(int) struct{} { return struct{}{} }
		f := ferry.PerKey(ferry.Config{Linger: ms}, noKey, func(ctx context.Context, _ struct{}, inputs []int) ([]any, error) {
			return tenantOf(ctx, inputs)
		})
		first, second := new("acme"), new("acme")

		outs := submitTogether(t, f, context.WithValue(t.Context(), tag{}, first), context.WithValue(t.Context(), tag{}, second))

		assert.EqualSlices(t, outs, []any{first, first})
		assert.Must(t, f.Close(t.Context()))
	})
}

func TestChosenValues_ThereIsNoDefault(t *testing.T) {
	t.Parallel()
	const step = "need Config.Values: set it to ferry.NoValues, and put what the call needs, such as a tenant, into the input"

	assert.Panics(t, step, func() { ferry.Keyless(ferry.Config{}, tenantOf) })
	assert.Panics(t, step, func() { ferry.Lookup(ferry.Config{}, (&pickyStore{}).getMany) })
}

// The first 64 callers get a slot each, and the others share a batch. Each request has its own pointer to one tenant.
func TestChosenValues_LoadDoesNotChangeThem(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		values func([]context.Context) context.Context
		want   string
	}{
		"NoValues":    {ferry.NoValues, "none"},
		"FirstCaller": {ferry.FirstCaller, "acme"},
	}
	for name, tt := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			var calls atomic.Int64
			f := ferry.Keyless(ferry.Config{Values: tt.values}, func(ctx context.Context, inputs []int) ([]string, error) {
				calls.Add(1)
				time.Sleep(10 * ms)

				tenant := "none"
				if pointer, ok := ctx.Value(tag{}).(*string); ok {
					tenant = *pointer
				}
				return slices.Repeat([]string{tenant}, len(inputs)), nil
			})

			callers := make([]context.Context, 200)
			for i := range callers {
				callers[i] = context.WithValue(t.Context(), tag{}, new("acme"))
			}

			assert.EqualSlices(t, submitTogether(t, f, callers...), slices.Repeat([]string{tt.want}, len(callers)))
			assert.Equal(t, calls.Load(), 64+1)
			assert.Must(t, f.Close(t.Context()))
		})
	}
}

// The resolvers of one request share its values and its cancellation, but only the values reach the call.
func TestChosenValues_TheCallersCancellationIsNoValue(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		request, cancel := context.WithCancelCause(tagged("acme"))
		f := ferry.Keyless(ferry.Config{Linger: ms, Values: ferry.FirstCaller}, func(ctx context.Context, inputs []int) ([]int, error) {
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
		assert.Must(t, f.Close(t.Context()))
	})
}

func TestChosenValues_EachPartOfASplitBatchHasItsOwn(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		f := ferry.Keyless(ferry.Config{Linger: ms, Values: ferry.FirstCaller}, func(ctx context.Context, inputs []int) ([]any, error) {
			if len(inputs) > 2 {
				return nil, &divisible{culprit: -1}
			}
			return tenantOf(ctx, inputs)
		})

		outs := submitTogether(t, f, tagged("a"), tagged("b"), tagged("c"), tagged("d"))

		assert.EqualSlices(t, outs, []any{"a", "a", "c", "c"})
		assert.Must(t, f.Close(t.Context()))
	})
}

func TestChosenValues_ReentryIsRefusedWithoutThem(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var outer *ferry.Ferry[struct{}, int, int]
		inner := ferry.Keyless(ferry.Config{Linger: ms, Values: ferry.NoValues}, func(ctx context.Context, inputs []int) ([]int, error) {
			assert.Equal(t, len(inputs), 2)
			return inputs, assert.Err(outer.Submit(ctx, 1))
		})
		outer = ferry.Keyless(ferry.Config{Values: ferry.NoValues}, func(inside context.Context, inputs []int) ([]int, error) {
			return inputs, assert.Err(inner.Submit(inside, 1))
		})
		go inner.Submit(t.Context(), 2)
		synctest.Wait()

		_, err := outer.Submit(t.Context(), 1)

		assert.ErrorIs(t, err, ferry.ErrReentrant)
		assert.Must(t, errors.Join(outer.Close(t.Context()), inner.Close(t.Context())))
	})
}

// Each of three stages hands its inputs to the next in the background, so the callers of a batch are themselves batches.
func TestChosenValues_StagesDoNotMultiplyLookups(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var asked atomic.Int64
		var lookups []int64 // of each stage
		var pending sync.WaitGroup

		var first *ferry.Ferry[struct{}, int, int]
		for range 3 {
			next := first
			first = ferry.Keyless(ferry.Config{Linger: ms, Values: ferry.FirstCaller}, func(ctx context.Context, inputs []int) ([]int, error) {
				before := asked.Load()
				assert.Equal(t, ctx.Value(tag{}), "acme")
				lookups = append(lookups, asked.Load()-before)

				for i := 0; next != nil && i < len(inputs); i++ {
					pending.Go(func() { assert.NoError(t, assert.Err(next.Submit(context.WithoutCancel(ctx), i))) })
				}
				return inputs, nil
			})
			defer first.Close(t.Context())
		}

		for i := range 10 {
			pending.Go(func() { assert.NoError(t, assert.Err(first.Submit(countingContext{tagged("acme"), &asked}, i))) })
		}
		pending.Wait()

		assert.EqualSlices(t, lookups, []int64{1, 1, 1})
	})
}
