package ferry_test

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/arrange"
	"github.com/goferry/goferry/schedule"
)

// The callers of a full batch retry one by one, and give up after a permanent error.
func TestPoisonAcrossKeys_RetriesGetPastARefusalThatDoesNotSplit(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		store := &pickyStore{err: errTooLarge}
		f := openKeyless(t, ferry.Config{}, store.putMany)
		inputs := upTo(256)

		_, errs := f.SubmitAll(t.Context(), inputs)
		assert.Equal(t, store.requests.Load(), 1)

		for i, err := range errs {
			assert.Equal(t, failure.IsPermanent(err) || failure.IsNotWritten(err) || failure.IsBadInput(err), false)
			assert.Equal(t, errors.Is(err, backends.ErrTooLarge) || errors.Is(err, backends.ErrRefused), false)

			// Package durable would take the class of a store's error for that of its own commit.
			_, found := errors.AsType[*backends.Error](err)
			assert.Equal(t, found, false)

			_, errs[i] = f.Submit(t.Context(), inputs[i])
		}

		assert.EqualSlices(t, failedInputs(inputs, errs), []int{poison})
		assert.Equal(t, failure.IsBadInput(errs[poison]), true)
	})
}

// The function writes its inputs one by one, so key 1 is stored when the poison is refused. Its fold must read that.
func TestPoisonAcrossKeys_AFoldResolvesARefusalThatDoesNotSplit(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		writes := map[int]int{}
		cfg := ferry.Config{MaxInFlight: 1, Linger: arrange.Linger, Values: ferry.NoValues}
		putEach := func(_ context.Context, keys []int) ([]int, error) {
			for _, key := range slices.Sorted(slices.Values(keys)) {
				if key == poison {
					return nil, errTooLarge
				}
				writes[key]++
			}
			return keys, nil
		}
		getMany := func(context.Context, []int) (map[int]int, error) { return map[int]int{1: writes[1]}, nil }
		env := sharedRequests{ferry.Lookup(cfg, getMany), ferry.Keyless(cfg, putEach)}

		same := func(key int) int { return key }
		createOnce := func(n, _ int) (int, int, bool) { return 1, 1, n == 0 }
		write := fold.New[error](same, sharedRequests.read, createOnce, sharedRequests.write, schedule.Recurs(3))
		lanes := ferry.PerKey(ferry.Config{Values: ferry.NoValues}, same, write.Provide(env).Call)

		_, errs := lanes.SubmitAll(t.Context(), []int{1, poison})

		assert.NoError(t, errs[0])
		assert.ErrorIs(t, errs[1], backends.ErrTooLarge)
		assert.DeepEqual(t, writes, map[int]int{1: 1})
		assert.Equal(t, failure.IsBadInput(assert.Err(lanes.Submit(t.Context(), poison))), true)
		assert.Must(t, errors.Join(lanes.Close(t.Context()), env.reads.Close(t.Context()), env.writes.Close(t.Context())))
	})
}

func TestTheLogOfARefusalThatDoesNotSplit(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		err  error
		want string
	}{
		"names the cure":    {errTooLarge, "failure.Divisible"},
		"uses its LogValue": {requestError{errTooLarge}, "error=request-17"},
	}
	for name, tt := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			var log logged
			f := openKeyless(t, ferry.Config{Observer: ferry.LogObserver(log.logger())}, (&pickyStore{err: tt.err}).putMany)

			f.SubmitAll(t.Context(), []int{1, poison})

			assert.Contains(t, log.String(), "batch failed", tt.want)
			assert.NotContains(t, log.String(), "SECRET")
		})
	}
}
