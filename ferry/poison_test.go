package ferry_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/arrange"
	"github.com/goferry/goferry/internal/testenv/traffic"
	"github.com/goferry/goferry/schedule"
)

// poison is the input that the stores of these tests reject.
const poison = 42

// pickyStore rejects every request that has the poison, with err.
type pickyStore struct {
	err      error
	requests atomic.Int64
}

func (s *pickyStore) putMany(_ context.Context, keys []int) ([]int, error) {
	s.requests.Add(1)
	if slices.Contains(keys, poison) {
		return nil, s.err
	}
	return keys, nil
}

// putOrDivide is putMany with an error that asks for a split.
func (s *pickyStore) putOrDivide(ctx context.Context, keys []int) ([]int, error) {
	if _, err := s.putMany(ctx, keys); err != nil {
		return nil, splittable{err}
	}
	return keys, nil
}

func (s *pickyStore) getMany(ctx context.Context, keys []int) (map[int]int, error) {
	if _, err := s.putMany(ctx, keys); err != nil {
		return nil, err
	}
	return identities(keys), nil
}

// identities returns a map in which each key is its own value.
func identities(keys []int) map[int]int {
	values := map[int]int{}
	for _, key := range keys {
		values[key] = key
	}
	return values
}

// failedInputs returns the inputs that have an error.
func failedInputs(inputs []int, errs []error) (failed []int) {
	for i, err := range errs {
		if err != nil {
			failed = append(failed, inputs[i])
		}
	}
	return failed
}

// sharedRequests is the environment of a pipeline that reads through a Lookup and writes through a Keyless ferry.
type sharedRequests struct {
	reads  *loader
	writes *writer
}

func (s sharedRequests) read(ctx context.Context, key int) (int, error) {
	found, err := s.reads.Submit(ctx, key)
	return found.Value, err
}

func (s sharedRequests) write(ctx context.Context, key, _, next int) (int, error) {
	return next, assert.Err(s.writes.Submit(ctx, key))
}

func TestPoisonAcrossKeys_APipelineFailsOnlyForThePoisonKey(t *testing.T) {
	t.Parallel()
	same := func(key int) int { return key }
	count := func(n, _ int) (int, int, bool) { return n + 1, n, true }
	write := fold.New[*backends.Error](same, sharedRequests.read, count, sharedRequests.write, schedule.Recurs(3))

	for _, rejected := range []string{"read", "write"} {
		assert.RunInBubble(t, rejected, func(t *testing.T) {
			picky := &pickyStore{err: errTooLarge}
			getMany := func(_ context.Context, keys []int) (map[int]int, error) { return identities(keys), nil }
			if rejected == "read" {
				getMany = picky.getMany
			}
			cfg := ferry.Config{MaxInFlight: 2, MaxBatch: 100, Linger: arrange.Linger, Values: ferry.NoValues}
			env := sharedRequests{ferry.Lookup(cfg, getMany), ferry.Keyless(cfg, picky.putOrDivide)}
			lanes := ferry.PerKey(ferry.Config{MaxInFlight: 256, Values: ferry.NoValues}, same, write.Provide(env).Call)

			_, errs := lanes.SubmitAll(t.Context(), upTo(100))

			assert.EqualSlices(t, failedInputs(upTo(100), errs), []int{poison})
			assert.ErrorIs(t, errs[poison], backends.ErrTooLarge)
			assert.Equal(t, failure.IsPermanent(errs[poison]) && failure.IsNotWritten(errs[poison]), true)
			assert.Equal(t, failure.IsBadInput(errs[poison]), true)
			assert.Equal(t, picky.requests.Load() <= 16, true) // Two for each of seven halvings, and the first.
			assert.Must(t, errors.Join(lanes.Close(t.Context()), env.reads.Close(t.Context()), env.writes.Close(t.Context())))
		})
	}
}

// indivisible is an error that forbids a split.
type indivisible struct{ error }

func (e indivisible) Unwrap() error { return e.error }
func (indivisible) Divisible() bool { return false }

// maybeWritten is an error that knows of an earlier write with an unknown outcome.
type maybeWritten struct{ error }

func (e maybeWritten) Unwrap() error  { return e.error }
func (maybeWritten) NotWritten() bool { return false }

// A write is repeated only if the error asks for that. A lookup can always be repeated.
func TestPoisonAcrossKeys_WhichErrorsSplitABatch(t *testing.T) {
	t.Parallel()
	type result int
	const (
		split     result = iota // Only the poison fails.
		passedOn                // All callers get the error as it is.
		undivided               // All callers get an unknown outcome that is not permanent.
	)
	tests := map[string]struct {
		err             error
		keyless, lookup result
	}{
		"rejected":                     {errTooLarge, undivided, split},
		"rejected and wrapped":         {fmt.Errorf("put: %w", errTooLarge), undivided, split},
		"permanent, maybe written":     {backends.ErrTooLarge, passedOn, split},
		"permanent, unknown":           {&backends.Error{Class: backends.ErrUnknown, Err: backends.ErrTooLarge}, passedOn, passedOn},
		"rejected, then unknown":       {maybeWritten{errTooLarge}, passedOn, split},
		"joined":                       {errors.Join(errTooLarge, errTooLarge), undivided, split},
		"of another ferry":             {&ferry.Error{Sent: true, Err: errTooLarge}, undivided, split},
		"indivisible in another ferry": {&ferry.Error{Sent: true, Err: indivisible{errTooLarge}}, undivided, passedOn},
		"divisible in another ferry":   {&ferry.Error{Sent: true, Err: splittable{errTooLarge}}, split, split},
		"of a closed ferry":            {&ferry.Error{Err: ferry.ErrClosed}, passedOn, passedOn},
		"of a call back into a ferry":  {&ferry.Error{Err: ferry.ErrReentrant}, passedOn, split},
		"indivisible":                  {indivisible{errTooLarge}, passedOn, passedOn},
		"indivisible, of another one":  {indivisible{&ferry.Error{Err: errTooLarge}}, passedOn, passedOn},
		"divisible":                    {splittable{errTooLarge}, split, split},
		"divisible, not permanent":     {splittable{errTooManyRequests}, split, split},
		"throttled":                    {errTooManyRequests, passedOn, passedOn},
		"unknown":                      {errBoom, passedOn, passedOn},
	}
	for name, tt := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			inputs := []int{1, poison, 3, 4}
			check := func(errs []error, want result) {
				t.Helper()
				wantFailed := inputs
				if want == split {
					wantFailed = []int{poison}
				}
				assert.EqualSlices(t, failedInputs(inputs, errs), wantFailed)

				asItIs := want != undivided
				assert.ErrorContains(t, errs[1], tt.err.Error())
				assert.Equal(t, errors.Is(errs[1], tt.err), asItIs)
				assert.Equal(t, failure.IsNotWritten(errs[1]), asItIs && failure.IsNotWritten(tt.err))
				assert.Equal(t, failure.IsPermanent(errs[1]), asItIs && failure.IsPermanent(tt.err))
			}
			store := &pickyStore{err: tt.err}

			keyless := openKeyless(t, ferry.Config{}, store.putMany)
			_, errs := keyless.SubmitAll(t.Context(), inputs)
			check(errs, tt.keyless)

			lookup := openLookup(t, ferry.Config{}, store.getMany)
			_, errs = lookup.SubmitAll(t.Context(), inputs)
			check(errs, tt.lookup)
		})
	}
}

// The function writes in chunks of two, and stops at the store's first error.
func TestPoisonAcrossKeys_EarlierChunksAreNotWrittenAgain(t *testing.T) {
	t.Parallel()
	tests := map[string]struct{ inputs, written []int }{
		"the last chunk is rejected":  {[]int{1, 2, 3, 4, poison}, []int{1, 2, 3, 4}},
		"a middle chunk is rejected":  {[]int{1, 2, poison, 4, 5, 6}, []int{1, 2}},
		"the first chunk is rejected": {[]int{poison, 2, 3, 4}, nil},
	}
	outputs := map[string]func(written, inputs []int) []int{
		"no outputs":                   func(_, _ []int) []int { return nil },
		"the outputs so far":           func(written, _ []int) []int { return written },
		"a slice allocated in advance": func(_, inputs []int) []int { return make([]int, len(inputs)) },
	}
	for name, tt := range tests {
		for returning, outputsOf := range outputs {
			assert.RunInBubble(t, name+", "+returning, func(t *testing.T) {
				var written []int
				f := openKeyless(t, ferry.Config{MaxInFlight: 1}, func(_ context.Context, inputs []int) ([]int, error) {
					for chunk := range slices.Chunk(inputs, 2) {
						if slices.Contains(chunk, poison) {
							return outputsOf(written, inputs), errTooLarge
						}
						written = append(written, chunk...)
					}
					return inputs, nil
				})

				_, errs := f.SubmitAll(t.Context(), tt.inputs)

				assert.EqualSlices(t, written, tt.written)
				for _, err := range errs {
					assert.ErrorContains(t, err, "failure.Divisible")
					assert.Equal(t, failure.IsNotWritten(err), false)
				}
			})
		}
	}
}

func TestPoisonAcrossKeys_ADivisibleErrorSplitsWhateverTheOutputs(t *testing.T) {
	t.Parallel()
	inputs := []int{1, 2, poison, 4}
	for _, outputs := range []int{0, 1, len(inputs)} {
		assert.RunInBubble(t, fmt.Sprint(outputs, " outputs"), func(t *testing.T) {
			f := openKeyless(t, ferry.Config{}, func(_ context.Context, batch []int) ([]int, error) {
				if slices.Contains(batch, poison) {
					return make([]int, min(outputs, len(batch))), splittable{errTooLarge}
				}
				return batch, nil
			})

			_, errs := f.SubmitAll(t.Context(), inputs)

			assert.EqualSlices(t, failedInputs(inputs, errs), []int{poison})
			assert.Equal(t, failure.IsBadInput(errs[2]), true)
		})
	}
}

func TestPoisonAcrossKeys_DuplicatesOfThePoisonCostNoMoreCalls(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var inputs []int
		for key := range 64 {
			inputs = append(inputs, key, poison)
		}
		store := &pickyStore{err: errTooLarge}
		f := openLookup(t, ferry.Config{}, store.getMany)

		_, errs := f.SubmitAll(t.Context(), inputs)

		assert.EqualSlices(t, failedInputs(inputs, errs), slices.Repeat([]int{poison}, 65))
		assert.Equal(t, store.requests.Load(), 1+2*6)
	})
}

// The inner lookup cannot split its single input. That must not keep the outer one from splitting.
func TestPoisonAcrossKeys_ALookupSplitsForTheErrorOfAnother(t *testing.T) {
	t.Parallel()
	for name, err := range map[string]error{"permanent": errTooLarge, "divisible too": splittable{errTooLarge}} {
		assert.RunInBubble(t, name, func(t *testing.T) {
			inner := openLookup(t, ferry.Config{}, (&pickyStore{err: err}).getMany)
			outer := openLookup(t, ferry.Config{}, func(ctx context.Context, keys []int) (map[int]int, error) {
				_, errs := inner.SubmitAll(ctx, keys)
				return identities(keys), cmp.Or(errs...)
			})

			_, errs := outer.SubmitAll(t.Context(), upTo(100))

			assert.EqualSlices(t, failedInputs(upTo(100), errs), []int{poison})
		})
	}
}

// splittable is an error that asks for a split.
type splittable struct{ error }

func (e splittable) Unwrap() error { return e.error }
func (splittable) Divisible() bool { return true }

// For five seconds, every request fails permanently, so that each batch is split into single inputs.
func TestPoisonAcrossKeys_ALookupRecoversFromSplittingEverything(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		began := time.Now()
		f := openLookup(t, ferry.Config{MaxInFlight: 2, MaxBatch: 100}, func(_ context.Context, keys []int) (map[int]int, error) {
			time.Sleep(100 * ms)
			if time.Since(began) < 5*time.Second {
				return nil, errTooLarge
			}
			return identities(keys), nil
		})

		load := traffic.Load{Capacity: 50, Base: 1, Spike: 1, SpikeLasts: 10 * time.Second, Keys: traffic.ManyKeys, Callers: traffic.WithDeadlines}
		got := load.Run(func(ctx context.Context, key, _ int) error { return assert.Err(f.Submit(ctx, key)) })

		if got.InSpike < 0.95 || got.Recovered < 1 {
			t.Errorf("got %+v, want the full load served from two seconds after the fault", got)
		}
	})
}

func TestPoisonAcrossKeys_AnObserverSeesWhichErrorsAreDivisible(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var divisible []bool
		observer := ferry.Observer{BatchEnded: func(_ context.Context, b ferry.Batch, err error) {
			_, is := failure.Divide(err)
			assert.Equal(t, is, b.Split)
			divisible = append(divisible, is)
		}}
		f := openLookup(t, ferry.Config{MaxInFlight: 1, Observer: observer}, (&pickyStore{err: errTooLarge}).getMany)

		f.SubmitAll(t.Context(), []int{poison, 1})

		assert.EqualSlices(t, divisible, []bool{true, false, false})
	})
}

// An outer call that passes on the error of its lookup has not said that it wrote nothing.
func TestALookupsErrorDoesNotSplitAnOuterWrite(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		store := &pickyStore{err: &divisible{culprit: 0}}
		reads := openLookup(t, ferry.Config{}, store.getMany)
		calls := 0
		writes := openKeyless(t, ferry.Config{}, func(ctx context.Context, _ []int) ([]int, error) {
			calls++
			return nil, assert.Err(reads.Submit(ctx, poison))
		})

		writes.SubmitAll(t.Context(), upTo(4))

		assert.Equal(t, calls, 1)
	})
}
