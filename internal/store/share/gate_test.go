package share_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/share"
)

// gateTest runs test with a gate, and a way to start a call in the background.
func gateTest(t *testing.T, slots int, test func(t *testing.T, gate *share.Gate, start func(key int, call func(context.Context) error))) {
	assert.InBubble(t, func(t *testing.T) {
		gate := share.NewGate(slots)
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

// Catching up gets two thirds of the slots and suspects a third, even if the others are free.
func TestStuckKeys_ClassesGetFixedShares(t *testing.T) {
	gateTest(t, 6, func(t *testing.T, gate *share.Gate, start func(int, func(context.Context) error)) {
		for key := range 3 {
			gate.Suspect(keyOf(key), 0)
			start(key, taking(time.Hour))
		}
		var free func(class share.Class) int
		free = func(class share.Class) (n int) {
			_ = gate.Run(t.Context(), class, slow, func() error { n = 1 + free(class); return nil })
			return n
		}
		assert.Equal(t, [3]int{free(share.Apart), free(share.Backlog), free(share.Current)}, [3]int{0, 2, 4})
		assert.ErrorIs(t, gate.Do(t.Context(), keyOf(2), slow, taking(0)), share.ErrBusy)
		ctx, cancel := context.WithTimeout(t.Context(), slow)
		defer cancel()
		assert.ErrorIs(t, gate.Do(ctx, keyOf(2), time.Hour, taking(0)), context.DeadlineExceeded)
		assert.Equal(t, share.NewGate(1).Reserve() == nil, true)
	})
}

func TestSuspectsAreRememberedAndForgotten(t *testing.T) {
	gateTest(t, 3, func(t *testing.T, gate *share.Gate, _ func(int, func(context.Context) error)) {
		key := keyOf(0)
		gate.Suspect(key, time.Second)
		gate.Suspect(key, 0)
		assert.Equal(t, gate.Took(key), time.Second)
		gate.Clear(key)
		assert.Equal(t, gate.Suspects(key), false)
		for n := range 1<<16 + 1 {
			gate.Suspect(keyOf(n), 0)
		}
		assert.Equal(t, gate.Len(), 1<<16)
		for range 2 { // Only this key keeps calling.
			time.Sleep(40 * time.Second)
			assert.Equal(t, gate.Suspects(key), true)
		}
		assert.Equal(t, gate.Len(), 1)
	})
}
