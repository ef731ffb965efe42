// Package arrange fixes the two orders that tests most often assume: which inputs share a batch, and whether a
// sweeper's first scan comes before the test's first input.
//
// Virtual time fixes the clock, but Go's scheduler still orders what happens within one instant. A test that depends on
// that order passes on its author's machine, and then fails once in a few hundred runs.
//
// Everything here needs virtual time: see [assert.InBubble].
package arrange

import (
	"sync"
	"sync/atomic"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/internal/assert"
)

// Linger is the ferry.Config.Linger of a test whose inputs must share a batch. Virtual time passes only when all
// goroutines are blocked, so the batch starts after every input of this instant is queued, unless it is full before that.
//
// Linger alone is enough for the inputs of one SubmitAll, which could otherwise be spread over several batches. For
// several callers, also use [OneBatch].
const Linger = time.Millisecond

// OneBatch makes each call in a goroutine of its own, and returns when all have returned. It starts a call only once the
// previous one is blocked, and lets no time pass meanwhile. So a ferry with [Linger] gets their inputs in one batch, in
// the order of calls.
//
// OneBatch fails the test if each call has returned before the next one began, because they then shared nothing.
func OneBatch(t assert.T, calls ...func()) {
	t.Helper()

	var callers sync.WaitGroup
	var returned atomic.Int64
	overlapped := false

	for begun, call := range calls {
		if returned.Load() < int64(begun) {
			overlapped = true
		}

		callers.Go(func() {
			defer returned.Add(1)
			call()
		})
		synctest.Wait()
	}
	callers.Wait()

	if len(calls) > 1 && !overlapped {
		t.Errorf("each call returned before the next one began, so none shared a batch: set Config.Linger to arrange.Linger")
	}
}

// AwaitFirstSweep returns once every sweeper that has just been started has made its first scan, and the visits for that
// scan. It also waits for the other reads that a service makes in the background when it is opened. Call it right after
// Open, or after starting Sweeper.Run, in a test that counts requests or cares who projects a key.
//
// It lets no time pass, so the second scan cannot begin. For the same reason it returns early from a scan or a visit that
// sleeps or hangs: if the store has a latency, sleep that long first.
func AwaitFirstSweep() { synctest.Wait() }
