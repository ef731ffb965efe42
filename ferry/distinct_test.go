package ferry_test

import (
	"context"
	"testing"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
)

// recordedLookup returns a lookup whose calls take a second, and their recorder.
func recordedLookup(cfg ferry.Config) (*loader, *recorder[int]) {
	r := &recorder[int]{}
	cfg.Values = ferry.NoValues
	return ferry.Lookup(cfg, func(ctx context.Context, keys []int) (map[int]int, error) {
		keys, err := r.call(ctx, keys)
		return identities(keys), err
	}), r
}

func TestLookups_DuplicatesCountUnlessOnlyDistinctInputsDo(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		inputs := upTo(1000)
		for i := range inputs {
			inputs[i] %= 10
		}

		byDefault, all := recordedLookup(ferry.Config{MaxBatch: 100})
		byDefault.SubmitAll(t.Context(), inputs)
		assert.Equal(t, len(all.calls), 10)
		assert.Must(t, byDefault.Close(t.Context()))

		f, distinct := recordedLookup(ferry.Config{MaxBatch: 100})
		found, _ := f.CountDistinct().SubmitAll(t.Context(), inputs)
		wantCalls(t, distinct, upTo(10))
		assert.Equal(t, found[999], ferry.Found[int]{Value: 9, OK: true})
		assert.Panics(t, "already in use", func() { f.CountDistinct() })
		assert.Must(t, f.Close(t.Context()))
	})
}

func TestLookups_DuplicatesDoNotEndTheLinger(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		f, r := recordedLookup(ferry.Config{MaxBatch: 2, Linger: time.Minute})
		f.CountDistinct()

		submitInTurn(t.Context(), f, 1, 1, 1)
		wantCalls(t, r)
		submitInTurn(t.Context(), f, 2, 2)
		wantCalls(t, r, []int{1, 2})

		assert.Must(t, f.Close(t.Context()))
		wantCalls(t, r, []int{1, 2}, []int{2})
	})
}

func TestLookups_ABatchEndsAtTheFirstDistinctInputTooMany(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		f, r := recordedLookup(ferry.Config{MaxBatch: 2, MaxInFlight: 1})

		f.CountDistinct().SubmitAll(t.Context(), []int{1, 1, 2, 1, 3, 2, 3, 1})

		wantCalls(t, r, []int{1, 2}, []int{3, 2}, []int{1})
		assert.Must(t, f.Close(t.Context()))
	})
}

// Neither an input that has been sent nor the parts of its split batch count for the next batch.
func TestLookups_OnlyQueuedInputsEndTheLinger(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		store := &pickyStore{err: errTooLarge}
		f := openLookup(t, ferry.Config{MaxBatch: 2, Linger: time.Minute}, store.getMany).CountDistinct()
		f.SubmitAll(t.Context(), []int{1, 1, poison})
		began := time.Now()

		f.SubmitAll(t.Context(), []int{3})

		assert.Equal(t, time.Since(began), time.Minute)
	})
}
