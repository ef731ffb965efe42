package ferry_test

import (
	"context"
	"errors"
	"math"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
)

// The store has a value for each even number, and rejects a call with a negative one.
func TestLookups_EachCallerGetsTheResultOfItsInput(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		inputs := rapid.SliceOf(rapid.IntRange(-2, 9)).Draw(t, "inputs")
		maxBatch := rapid.IntRange(1, 20).Draw(t, "MaxBatch")
		namesCulprit := rapid.Bool().Draw(t, "namesCulprit")

		f := ferry.Lookup(ferry.Config{MaxBatch: maxBatch, Values: ferry.NoValues}, func(_ context.Context, distinct []int) (map[int]int, error) {
			values := map[int]int{100: 1} // Nobody has asked for this one.
			for i, n := range distinct {
				switch {
				case slices.Contains(distinct[:i], n):
					return nil, errors.New("a duplicate")
				case n < 0 && namesCulprit:
					return nil, &divisible{culprit: i}
				case n < 0:
					return nil, &divisible{culprit: -1}
				case n%2 == 0:
					values[n] = 10 * n
				}
			}
			return values, nil
		})
		results, errs := f.SubmitAll(t.Context(), inputs)
		assert.Must(t, f.Close(t.Context()))

		for i, n := range inputs {
			switch {
			case n < 0:
				assert.ErrorIs(t, errs[i], errTooMuch)
				assert.Equal(t, failure.IsNotWritten(errs[i]), true)
			case n%2 == 0:
				assert.NoError(t, errs[i])
				assert.Equal(t, results[i], ferry.Found[int]{Value: 10 * n, OK: true})
			default:
				assert.NoError(t, errs[i])
				assert.Equal(t, results[i], ferry.Found[int]{})
			}
		}
	})
}

func TestLookupSplitsAtTheInputThatTheCallNames(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var r recorder[int]
		f := openLookup(t, ferry.Config{MaxInFlight: 1}, func(ctx context.Context, distinct []int) (map[int]int, error) {
			_, _ = r.call(ctx, distinct)
			if i := slices.Index(distinct, -1); i >= 0 {
				return nil, &divisible{culprit: i}
			}
			return nil, nil
		})

		f.SubmitAll(t.Context(), []int{1, 1, 1, 2, -1, 3})
		f.SubmitAll(t.Context(), []int{-1, -1, -1})

		wantCalls(t, &r, []int{1, 2, -1, 3}, []int{1, 2}, []int{-1}, []int{3}, []int{-1})
	})
}

func TestLookups_AnInputNeverJoinsARunningCall(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		version := 0
		f := ferry.Lookup(ferry.Config{MaxInFlight: 1, Values: ferry.NoValues}, func(context.Context, []string) (map[string]int, error) {
			version++
			time.Sleep(time.Second)
			return map[string]int{"k": version}, nil
		})

		submitInTurn(t.Context(), f, "k")
		found, err := f.Submit(t.Context(), "k")

		assert.Must(t, err)
		assert.Equal(t, found.Value, 2)
		assert.Must(t, f.Close(t.Context()))
	})
}

func TestLookupInputThatCannotBeAMapKeyFailsAlone(t *testing.T) {
	t.Parallel()
	f := ferry.Lookup(ferry.Config{Values: ferry.NoValues}, func(context.Context, []any) (map[any]int, error) { return map[any]int{"a": 1}, nil })

	results, errs := f.SubmitAll(t.Context(), []any{math.NaN(), "a", []int{1}, nil})

	assert.ErrorIs(t, errs[0], ferry.ErrKey)
	assert.ErrorIs(t, errs[2], ferry.ErrKey)
	assert.NoError(t, errors.Join(errs[1], errs[3]))
	assert.Equal(t, results[1].Value, 1)
	assert.Must(t, f.Close(t.Context()))
}
