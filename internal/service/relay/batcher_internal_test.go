package relay

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// batches is a batcher that records the keys of each call. Each key is one letter.
type batches struct {
	*Batcher
	calls journal
}

func newBatches(handle func(ctx context.Context, keys string) error) *batches {
	b := &batches{}
	b.Batcher = NewBatcher(func(ctx context.Context, parts []*Part) error {
		keys := ""
		for _, p := range parts {
			keys += p.Key
		}
		b.calls.add(keys)
		return handle(ctx, keys)
	})
	return b
}

// takes returns a handler that takes a fixed time.
func takes(d time.Duration) func(context.Context, string) error {
	return func(ctx context.Context, _ string) error { return schedule.Sleep(ctx, d) }
}

// start begins a delivery of so many entries for each key, in order. The returned function waits for their results.
func (b *batches) start(ctx context.Context, keys string, entries int) (wait func() []error) {
	var results []chan error
	for _, key := range keys {
		result := make(chan error, 1)
		results = append(results, result)
		go func() { result <- b.Deliver(ctx, string(key), make([]envelope.Row, entries)) }()
		synctest.Wait()
	}

	return func() (errs []error) {
		for _, result := range results {
			errs = append(errs, <-result)
		}
		return errs
	}
}

func TestSmallPartsWaitForOthersToJoin(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		b := newBatches(takes(0))
		b.start(t.Context(), "a", largePartEntries-1)
		pass(batchLinger - 1)
		b.start(t.Context(), "b", 1)
		assert.Equal(t, b.calls.take(), "")

		pass(1)
		assert.Equal(t, b.calls.take(), "ab")

		b.start(t.Context(), "c", largePartEntries)
		assert.Equal(t, b.calls.take(), "c")
	})
}

func TestTheNextBatchWaitsUntilTheRunningCallEndsOrIsSlow(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		for _, handling := range []time.Duration{slowCallAfter / 2, 2 * slowCallAfter} {
			b := newBatches(takes(handling))
			b.start(t.Context(), "a", largePartEntries)
			wait := b.start(t.Context(), "bc", 1)

			pass(min(handling, slowCallAfter) - 1)
			assert.Equal(t, b.calls.take(), "a")
			pass(1)
			assert.Equal(t, b.calls.take(), "bc")
			assert.NoError(t, errors.Join(wait()...))
		}
	})
}

func TestFullBatchesStartAtOnceUpToTheLimitOnRunningEntries(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		b := newBatches(takes(time.Second))
		b.start(t.Context(), "a", maxBatchEntries)
		b.start(t.Context(), "bcde", maxBatchEntries/2)
		wait := b.start(t.Context(), "fg", maxBatchEntries)
		assert.Equal(t, b.calls.take(), "a bc de f")

		pass(time.Second)
		assert.Equal(t, b.calls.take(), "g")
		assert.NoError(t, errors.Join(wait()...))
	})
}

func TestABatchNeverExceedsItsLimitOnEntries(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		b := newBatches(takes(time.Second))
		wait := b.start(t.Context(), "abc", maxBatchEntries/2+1)
		assert.Equal(t, b.calls.take(), "a b")

		assert.NoError(t, errors.Join(wait()...))
		assert.Equal(t, b.calls.take(), "c")
	})
}

func TestOneBadKeyDoesNotFailItsBatch(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		b := newBatches(func(_ context.Context, keys string) error {
			if strings.Contains(keys, "c") {
				return errDown
			}
			return nil
		})

		assert.EqualSlices(t, b.start(t.Context(), "abcd", 1)(), []error{nil, nil, errDown, nil})
		assert.Equal(t, b.calls.take(), "abcd ab cd c d")
	})
}

// throttled is an error that asks for a delay.
type throttled struct{}

func (throttled) Error() string             { return "throttled" }
func (throttled) RetryAfter() time.Duration { return time.Second }

func TestARequestForADelayFailsTheWholeBatch(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		later := throttled{}
		b := newBatches(func(context.Context, string) error { return later })

		assert.EqualSlices(t, b.start(t.Context(), "ab", 1)(), []error{later, later})
		assert.Equal(t, b.calls.take(), "ab")
	})
}

func TestATimeoutHalvesTheNextBatchOfItsKeys(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		b := newBatches(func(ctx context.Context, keys string) error {
			if strings.Contains(keys, "a") {
				return schedule.Sleep(ctx, time.Hour)
			}
			return nil
		})
		round := func(keys string) []string {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()

			errs := b.start(ctx, keys, 1)()
			assert.ErrorIs(t, errs[0], context.DeadlineExceeded)
			return slices.Sorted(strings.FieldsSeq(b.calls.take()))
		}

		assert.EqualSlices(t, round("abcd"), []string{"abcd"})
		assert.EqualSlices(t, round("abcde"), []string{"ab", "cd", "e"})
		assert.EqualSlices(t, round("abcde"), []string{"a", "b", "cde"})
		assert.EqualSlices(t, round("abcde"), []string{"a", "bcde"})
	})
}

func TestASuccessAfterTheDeadlineDoesNotHalveTheNextBatch(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		b := newBatches(func(context.Context, string) error {
			time.Sleep(2 * time.Second)
			return nil
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()

		assert.NoError(t, errors.Join(b.start(ctx, "ab", 1)()...))
		assert.NoError(t, errors.Join(b.start(t.Context(), "ab", 1)()...))
		assert.Equal(t, b.calls.take(), "ab ab")
	})
}

func TestTheBatcherRemembersALimitedNumberOfTimeouts(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		b := newBatches(takes(time.Hour))
		timeOut := func(key string) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()

			assert.ErrorIs(t, b.Deliver(ctx, key, make([]envelope.Row, 1)), context.DeadlineExceeded)
		}

		for key := range maxLimitedKeys + 1 {
			timeOut(fmt.Sprint(key))
		}
		assert.Equal(t, len(b.keyLimits), maxLimitedKeys+1)

		timeOut("last")
		assert.Equal(t, len(b.keyLimits), 1)
	})
}

func TestACancelledPartLeavesItsQueue(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		b := newBatches(takes(0))
		ctx, cancel := context.WithCancel(t.Context())
		cancelled := b.start(ctx, "a", 1)
		other := b.start(t.Context(), "b", 1)

		cancel()
		assert.ErrorIs(t, cancelled()[0], context.Canceled)
		assert.NoError(t, other()[0])
		assert.Equal(t, b.calls.take(), "b")
	})
}

func TestCancellingOnePartEndsTheCallThatHasIt(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		b := newBatches(takes(time.Second))
		ctx, cancel := context.WithCancel(t.Context())
		other := b.start(t.Context(), "a", 1)
		cancelled := b.start(ctx, "b", 1)
		pass(batchLinger)

		cancel()
		assert.NoError(t, other()[0])
		assert.ErrorIs(t, cancelled()[0], context.Canceled)
		assert.Equal(t, b.calls.take(), "ab a")
	})
}

func TestAHungHandlerBlocksOtherKeysOnlyForTheTimeOfAVisit(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		resume := make(chan struct{})
		b := newBatches(func(_ context.Context, keys string) error {
			if keys != "e" {
				<-resume
			}
			return nil
		})
		hung := b.start(t.Context(), "abcd", maxBatchEntries)
		assert.ErrorIs(t, b.start(t.Context(), "e", 1)()[0], projected.ErrBehind)
		assert.Equal(t, b.calls.take(), "a b c d")

		pass(visitTimeout - maxQueueTime - time.Second)
		assert.NoError(t, b.start(t.Context(), "e", 1)()[0])

		close(resume)
		assert.NoError(t, errors.Join(hung()...))
	})
}

func TestAHandlerThatDoesNotReturnFailsItsParts(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		b := newBatches(func(_ context.Context, keys string) error {
			if keys == "a" {
				runtime.Goexit()
			}
			panic("no handler")
		})

		errs := b.start(t.Context(), "ab", 1)()
		assert.ErrorIs(t, errs[0], projected.ErrGoexit)
		assert.Equal(t, strings.Contains(errs[1].Error(), "no handler"), true)
	})
}
