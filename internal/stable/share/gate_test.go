package share_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/stable/share"
)

// gateTest runs test with a gate, and a way to start a call in the background.
func gateTest(t *testing.T, slots int, test func(t *testing.T, gate *share.Gate, start func(key int, call func(context.Context) error))) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		gate := share.NewGate(slots, slow)
		ctx, cancel := context.WithCancel(t.Context())
		var all sync.WaitGroup
		defer all.Wait()
		defer cancel()
		test(t, gate, func(key int, call func(context.Context) error) {
			all.Go(func() { _ = gate.Do(ctx, keyOf(key), time.Hour, call) })
			synctest.Wait()
		})
	})
}

// L84: a caller that leaves the queue is told so, and takes no slot later.
func TestLeavingTheQueueFreesItsPlace(t *testing.T) {
	gateTest(t, 1, func(t *testing.T, gate *share.Gate, start func(int, func(context.Context) error)) {
		began := time.Now()
		start(0, taking(slow/3))
		ctx, cancel := context.WithTimeout(t.Context(), slow/10)
		defer cancel()
		assert.ErrorIs(t, gate.Do(ctx, keyOf(1), time.Hour, taking(0)), context.DeadlineExceeded)
		assert.NoError(t, gate.Do(t.Context(), keyOf(2), time.Hour, taking(0)))
		assert.Equal(t, time.Since(began), slow/3)
	})
}

func TestReservedSlotsReturn(t *testing.T) {
	gateTest(t, 2, func(t *testing.T, gate *share.Gate, start func(int, func(context.Context) error)) {
		release, began := gate.Reserve(), time.Now()
		time.AfterFunc(slow/10, release)
		start(0, taking(slow/2))
		assert.NoError(t, gate.Do(t.Context(), keyOf(1), time.Hour, taking(0)))
		assert.Equal(t, time.Since(began), slow/10)
		start(1, taking(slow/2))
		assert.Equal(t, gate.Reserve() == nil, true)
	})
}

// L84: keys that are known to be slow get a third of the slots, even if the others are free.
func TestSlowKeysGetAThird(t *testing.T) {
	gateTest(t, 6, func(t *testing.T, gate *share.Gate, start func(int, func(context.Context) error)) {
		for key := range 3 {
			gate.Suspect(keyOf(key), time.Second)
		}
		start(0, taking(time.Hour))
		assert.NoError(t, gate.Do(t.Context(), keyOf(-1), 0, taking(0)))
		start(1, taking(time.Hour))
		assert.ErrorIs(t, gate.Do(t.Context(), keyOf(2), slow, taking(0)), share.ErrBusy)
		assert.NoError(t, gate.Do(t.Context(), keyOf(-1), 0, taking(0)))
	})
}

// A preempted call runs again while its caller waits, and otherwise is reported as not applied.
func TestPreemptedCalls(t *testing.T) {
	gateTest(t, 2, func(t *testing.T, gate *share.Gate, start func(int, func(context.Context) error)) {
		start(0, taking(time.Hour))
		time.AfterFunc(time.Second, func() { assert.NoError(t, gate.Do(t.Context(), keyOf(2), time.Hour, taking(0))) })
		assert.ErrorIs(t, gate.Do(t.Context(), keyOf(1), slow, taking(time.Hour)), share.ErrBusy)
		assert.Equal(t, gate.Took(keyOf(1)), time.Second)
		runs := 0
		time.AfterFunc(time.Second, func() { _ = gate.Do(t.Context(), keyOf(2), time.Hour, taking(0)) })
		assert.NoError(t, gate.Do(t.Context(), keyOf(3), time.Hour, func(ctx context.Context) error {
			runs++
			return taking(2 * time.Second)(ctx)
		}))
		assert.Equal(t, runs, 2)
	})
}

func TestSuspectsAreRememberedAndForgotten(t *testing.T) {
	gateTest(t, 3, func(t *testing.T, gate *share.Gate, _ func(int, func(context.Context) error)) {
		key := keyOf(0)
		assert.NoError(t, gate.Do(t.Context(), key, 0, taking(4*time.Second)))
		assert.Equal(t, gate.Took(key), time.Second) // One slow success may be chance.
		gate.Suspect(key, 0)
		assert.Equal(t, gate.Took(key), time.Second)
		gate.Suspect(key, time.Minute)
		assert.Equal(t, gate.Took(key), time.Minute)
		gate.Clear(key)
		assert.Equal(t, gate.Suspects(key), false)
		for n := range 1<<16 + 1 {
			gate.Suspect(keyOf(n), 0)
		}
		assert.Equal(t, gate.Suspects(keyOf(1<<16-1)) && !gate.Suspects(keyOf(1<<16)), true)
		time.Sleep(time.Minute)
		gate.Suspect(keyOf(1<<16), 0)
		assert.Equal(t, gate.Suspects(keyOf(1<<16)) && !gate.Suspects(key), true)
	})
}

// L84: one key's lock timeout fails no other while its view works for some keys, nor does a quick failure.
func TestAWorkingViewIsNotShed(t *testing.T) {
	gateTest(t, 1, func(t *testing.T, gate *share.Gate, start func(int, func(context.Context) error)) {
		for _, took := range []time.Duration{slow / 2, time.Second} {
			gate.Suspect(keyOf(1), time.Millisecond)
			start(0, func(context.Context) error { time.Sleep(took); return errors.New("lock timeout") })
			assert.NoError(t, gate.Do(t.Context(), keyOf(1), time.Hour, taking(0)))
		}
	})
}
