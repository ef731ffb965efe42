package relay

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

var errDeadKey = errors.New("dead key")

// withOneTurn returns a batcher that makes one call at a time, and for which the keys A to D and r have failed before.
// A call fails if it has a key in upper case.
func withOneTurn(t *testing.T, failureTakes, successTakes time.Duration) *batches {
	var running atomic.Int64
	b := newBatches(func(ctx context.Context, keys string) error {
		assert.Equal(t, running.Add(1), 1)
		defer running.Add(-1)

		if keys != strings.ToLower(keys) {
			return errors.Join(errDeadKey, schedule.Sleep(ctx, failureTakes))
		}
		return schedule.Sleep(ctx, successTakes)
	})

	b.MaxCalls = 1
	for _, key := range "ABCDr" {
		b.keyLimits[string(key)] = maxFailedKeys
	}
	return b
}

// wantFreeTurn checks that no turn was leaked or freed twice.
func (b *batches) wantFreeTurn(t *testing.T) {
	t.Helper()
	pass(time.Hour)

	b.mu.Lock()
	defer b.mu.Unlock()

	assert.Equal(t, b.runningCalls, 0)
	assert.Equal(t, len(b.lenders), 0)
}

func TestWhichSplitBatchesLendTheirTurn(t *testing.T) {
	for name, test := range map[string]struct {
		split, waiting string
		failureTakes   time.Duration
		calls          string
	}{
		"a slow retry does":            {"ABCD", "h", 5 * time.Second, "ABCD AB A h B CD C D"},
		"once its failures add up":     {"ABCD", "h", slowCallAfter / 4, "ABCD AB A B h CD C D"},
		"a quick retry does not":       {"ABCD", "h", slowCallAfter / 8, "ABCD AB A B CD C D h"},
		"a first attempt does not":     {"Xy", "h", 5 * time.Second, "Xy X y h"},
		"another retry gets no turn":   {"AB", "r", 5 * time.Second, "AB A B r"},
		"slow successes do not add up": {"rA", "h", slowCallAfter / 8, "rA r A h"},
	} {
		t.Run(name, func(t *testing.T) {
			assert.InBubble(t, func(t *testing.T) {
				b := withOneTurn(t, test.failureTakes, 5*time.Second)
				b.start(t.Context(), test.split, 1)
				pass(batchLinger)
				b.start(t.Context(), test.waiting, 1)

				b.wantFreeTurn(t)
				assert.Equal(t, b.calls.take(), test.calls)
			})
		})
	}
}

// Law BoundedHandlerCalls: the split batch has waited for 20 s when it lends its turn again. A call after that would
// lack a part of its time.
func TestASplitBatchWaitsNoLongerThanAQueuedOne(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		b := withOneTurn(t, slowCallAfter, 20*time.Second)
		split := b.start(t.Context(), "ABCr", 1)
		pass(time.Second)
		b.start(t.Context(), "h", 1)
		pass(10 * time.Second)
		b.start(t.Context(), "i", 1)

		errs := split()
		for i, want := range []error{errDeadKey, errDeadKey, projected.ErrBehind, projected.ErrBehind} {
			assert.ErrorIs(t, errs[i], want)
		}
		assert.Equal(t, b.calls.take(), "ABCr AB A h B i")

		assert.NoError(t, b.start(t.Context(), "r", 1)()[0])
		b.wantFreeTurn(t)
	})
}

// Law BoundedHandlerCalls.
func TestTheTimeInTheQueueCountsTowardsTheWaitOfASplitBatch(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		b := withOneTurn(t, slowCallAfter, 20*time.Second)
		b.start(t.Context(), "h", largePartEntries)
		split := b.start(t.Context(), "Ar", 1)
		pass(time.Second)
		b.start(t.Context(), "i", 1)

		assert.ErrorIs(t, split()[1], projected.ErrBehind)
		b.wantFreeTurn(t)
		assert.Equal(t, b.calls.take(), "h Ar A i")
	})
}

func TestASplitBatchThatIsCancelledWithoutItsTurnMakesNoFurtherCall(t *testing.T) {
	for name, cancelsAll := range map[string]bool{"takeover": false, "shutdown": true} {
		t.Run(name, func(t *testing.T) {
			assert.InBubble(t, func(t *testing.T) {
				ctx, cancel := context.WithCancel(t.Context())
				borrowerCtx := t.Context()
				if cancelsAll {
					borrowerCtx = ctx
				}

				b := withOneTurn(t, slowCallAfter, 20*time.Second)
				split := b.start(ctx, "Ar", 1)
				pass(time.Second)
				borrower := b.start(borrowerCtx, "h", 1)
				pass(10 * time.Second)
				cancel()

				assert.ErrorIs(t, split()[1], context.Canceled)
				assert.ErrorIs(t, borrower()[0], borrowerCtx.Err())
				b.wantFreeTurn(t)
				assert.Equal(t, b.calls.take(), "Ar A h")
			})
		})
	}
}
