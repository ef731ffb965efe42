package relay

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
)

func TestAFreeCallGoesToTheQueueWithTheOldestPart(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		b := newBatches(takes(time.Second))
		b.MaxCalls = 1
		b.keyLimits = map[string]int{"b": 4, "c": 1, "d": 8, "e": 2}

		for _, key := range []string{"a", "b", "c", "d", "e", "f"} {
			b.start(t.Context(), key, largePartEntries)
			pass(time.Millisecond)
		}
		assert.Equal(t, b.calls.take(), "a")

		pass(time.Minute)
		assert.Equal(t, b.calls.take(), "b c d e f")
	})
}

func TestAVisitThatHasUsedUpItsWaitTakesOnlyAFreeCall(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		b := newBatches(takes(time.Second))
		b.MaxCalls = 1
		visit := context.WithValue(t.Context(), leaseKey{}, NewLease())
		pass(maxQueueTime)

		running := b.start(t.Context(), "a", largePartEntries)
		assert.ErrorIs(t, errors.Join(b.start(visit, "b", 1)()...), projected.ErrBehind)

		assert.NoError(t, errors.Join(running()...))
		assert.NoError(t, errors.Join(b.start(visit, "b", 1)()...))
		assert.Equal(t, b.calls.take(), "a b")
	})
}

func TestWithoutMaxCallsAPartOfAnOldVisitStillWaits(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		b := newBatches(takes(time.Second))
		visit := context.WithValue(t.Context(), leaseKey{}, NewLease())
		pass(maxQueueTime)

		b.start(t.Context(), "a", largePartEntries)
		assert.NoError(t, errors.Join(b.start(visit, "b", 1)()...))
	})
}

func TestWithMaxCallsFailedKeysShareCallsOnlyWithEachOther(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		for limit, want := range map[int]string{0: "abcd", 1: "ab cd"} {
			outage := errors.New("down")
			b := newBatches(func(context.Context, string) error { return outage })
			b.MaxCalls = limit
			b.start(t.Context(), "ab", 1)()
			assert.Equal(t, b.calls.take(), "ab a b")

			outage = nil
			b.start(t.Context(), "ab", 1)
			pass(time.Millisecond)
			b.start(t.Context(), "cd", 1)()
			assert.Equal(t, b.calls.take(), want)

			b.start(t.Context(), "abcd", 1)()
			assert.Equal(t, b.calls.take(), "abcd")
		}
	})
}

func TestAKeyWhoseHalfWasNeverCalledHasNotFailed(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		b := newBatches(func(context.Context, string) error {
			defer cancel()

			if ctx.Err() == nil {
				return errors.New("the first call fails, and leaves no time for its halves")
			}
			return nil
		})
		b.MaxCalls = 1

		b.start(ctx, "ab", 1)()
		b.start(t.Context(), "abc", 1)()
		assert.Equal(t, b.calls.take(), "ab abc")
	})
}
