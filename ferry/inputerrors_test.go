package ferry_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/schedule"
)

func TestErrorsOfSingleInputs_EachGetsItsOwn(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var log logged
		calls := 0
		f := ferry.Lookup(ferry.Config{Observer: ferry.LogObserver(log.logger()), Values: ferry.NoValues}, func(context.Context, []int) (map[int]int, error) {
			calls++
			return map[int]int{1: 10, 2: 20}, ferry.InputErrors{nil, errTooLarge, errBoom, nil}
		})

		found, errs := f.SubmitAll(t.Context(), []int{1, 2, 2, 3, 1, 4})

		assert.EqualSlices(t, found, []ferry.Found[int]{{Value: 10, OK: true}, {}, {}, {}, {Value: 10, OK: true}, {}})
		assert.NoError(t, errors.Join(errs[0], errs[4], errs[5]))
		assert.Equal(t, errs[1].Error(), "ferry: not written: request: refused: too large")
		assert.Equal(t, failure.IsPermanent(errs[2]), true)
		wantError(t, "input 3", errs[3], errBoom, true)
		assert.Equal(t, failure.IsPermanent(errs[3]), false)
		assert.Equal(t, calls, 1)
		assert.Must(t, f.Close(t.Context()))
		assert.Equal(t, strings.Contains(log.String(), "3 of 6 inputs failed, the first with: request: refused: too large"), true)
	})
}

// Each case gives what a call returns for the inputs 1 and 2, and what their callers get.
func TestErrorsOfSingleInputs_ResultsThatCannotBeMatchedFailTheBatch(t *testing.T) {
	t.Parallel()
	second := ferry.InputErrors{nil, errBoom}
	tests := map[string]struct {
		withOutputs bool
		err         error
		want        [2]string
	}{
		"nil":                {true, ferry.InputErrors(nil), [2]string{"ok", "ok"}},
		"all nil":            {true, ferry.InputErrors{nil, nil}, [2]string{"ok", "ok"}},
		"one fails":          {true, second, [2]string{"ok", "boom"}},
		"all fail":           {false, ferry.InputErrors{errBoom, errBoom}, [2]string{"unknown: boom", "unknown: boom"}},
		"no outputs":         {false, second, [2]string{"0 outputs for 2 inputs, beside InputErrors: 1 of 2", "0 outputs"}},
		"wrapped, the first": {true, fmt.Errorf("db: %w", ferry.InputErrors{errBoom, nil}), [2]string{"1 of 2 inputs failed", "1 of 2"}},
		"too few":            {true, ferry.InputErrors{errBoom}, [2]string{"wrong length", "wrong length"}},
		"too many":           {true, ferry.InputErrors{nil, nil, errBoom}, [2]string{"wrong length", "wrong length"}},
		"wrapped":            {true, fmt.Errorf("rolled back: %w", second), [2]string{"unknown: rolled back", "unknown: rolled back"}},
		"joined":             {true, errors.Join(errBoom, ferry.InputErrors{}), [2]string{"no input failed", "no input failed"}},
		"a bad error":        {true, ferry.InputErrors{nil, (*ferry.Error)(nil)}, [2]string{"panic", "panic"}},
	}
	for name, tt := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			check := func(form string, errs []error) {
				for i, err := range errs {
					got := "ok"
					if err != nil {
						got = err.Error()
					}
					if !strings.Contains(got, tt.want[i]) {
						t.Errorf("%s, input %d: got %q, want %q", form, i+1, got, tt.want[i])
					}
				}
			}

			keyless := openKeyless(t, ferry.Config{}, func(_ context.Context, inputs []int) ([]int, error) {
				if !tt.withOutputs {
					return nil, tt.err
				}
				return inputs, tt.err
			})
			_, errs := keyless.SubmitAll(t.Context(), []int{1, 2})
			check("Keyless", errs)

			lookup := openLookup(t, ferry.Config{}, func(_ context.Context, inputs []int) (map[int]int, error) {
				if !tt.withOutputs {
					return nil, tt.err
				}
				return identities(inputs), tt.err
			})
			_, errs = lookup.SubmitAll(t.Context(), []int{1, 2})
			check("Lookup", errs)
		})
	}
}

// Otherwise the input that has failed would be reported as missing.
func TestErrorsOfSingleInputs_ALookupThatReordersItsInputsGetsNoWrongAnswer(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		f := openLookup(t, ferry.Config{}, func(_ context.Context, inputs []int) (map[int]int, error) {
			slices.Sort(inputs)
			return map[int]int{2: 2}, ferry.InputErrors{errBoom, nil}
		})

		_, errs := f.SubmitAll(t.Context(), []int{2, 1})

		for _, err := range errs {
			assert.Equal(t, strings.Contains(fmt.Sprint(err), "changed its slice of inputs"), true)
		}
	})
}

func TestErrorsOfSingleInputs_ARetryLoopDoesNotRepeatWrittenInputs(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		attempts := 0
		write := func(context.Context) (int, error) {
			attempts++
			return 0, ferry.InputErrors{nil, errBoom}.Err()
		}

		_, err := schedule.Retry(t.Context(), schedule.Recurs(3), write)

		assert.Equal(t, attempts, 1)
		assert.Equal(t, fmt.Sprint(err), "1 of 2 inputs failed, the first with: "+errBoom.Error())
		assert.NoError(t, ferry.InputErrors{nil, nil}.Err())
	})
}

func TestErrorsOfSingleInputs_DuplicatesShareAnErrorThatComesWithoutAMap(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		f := openLookup(t, ferry.Config{}, func(context.Context, []int) (map[int]int, error) {
			return nil, ferry.InputErrors{errBoom, errTooLarge}
		})

		_, errs := f.SubmitAll(t.Context(), []int{1, 1, 2})

		for i, want := range []error{errBoom, errBoom, errTooLarge} {
			assert.ErrorIs(t, errs[i], want)
		}
	})
}

// Law ShrinkingBatches: after a timeout, batches have two inputs. Each case gives the result of the next call,
// which is full or not.
func TestErrorsOfSingleInputs_ABatchWithSomeOutputsRaisesTheLimit(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		errs ferry.InputErrors
		want int
	}{
		"one input fails": {ferry.InputErrors{errBoom, nil}, 4},
		"all inputs fail": {ferry.InputErrors{errBoom, errBoom}, 2},
		"it is not full":  {ferry.InputErrors{nil}, 2},
	}
	for name, tt := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			results := []error{context.DeadlineExceeded, tt.errs}
			var sizes []int
			f := openKeyless(t, ferry.Config{MaxInFlight: 1}, func(_ context.Context, inputs []int) ([]int, error) {
				sizes = append(sizes, len(inputs))
				if len(sizes) > len(results) {
					return inputs, nil
				}
				return inputs, results[len(sizes)-1]
			})

			for _, size := range []int{4, len(tt.errs), 8} {
				f.SubmitAll(t.Context(), upTo(size))
			}

			assert.Equal(t, sizes[2], tt.want)
		})
	}
}
