package projected

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/base/fair"
)

// visitResult is what the sweep needs to know about a visit in order to schedule the key's next one.
type visitResult struct {
	found      recordState     // what the visit has read
	done       bool            // Nothing is pending any more.
	noBackoff  bool            // The visit ended with a conflict or with ErrBehind, neither of which is a failure.
	settled    bool            // The visit has parked the key, or has lost a conflict to a writer that is now in charge.
	hasMore    bool            // The visit has asked to continue a backlog: see [fair.ErrMore].
	retryAfter time.Duration   // the delay that the visit's errors have asked for
	stalls     []backends.Mark // the checkpoints at which the key's views have stalled
}

// runVisit is the goroutine of one visit. It projects key, calls OnVisit, and releases the visit's concurrency slot.
// The parameter queue is the queue that gave the slot, and early says that the slot has yet to be granted: see
// sweep_early.go. For listingBegan, see [busyDetector.noteVisit].
func (r *sweep[K, ID]) runVisit(key K, queue queueID, slot *fair.Slot, early bool, listingBegan time.Time) {
	growStack(-1)

	ctx, cancel := context.WithTimeout(r.ctx, r.Timeout)
	defer cancel()

	values := sweepValues{pace: r.pace, park: r.Park, stalls: new(stalledMarks)}
	if queue == wokenQueue {
		values.pace = nil // Rate does not apply to woken keys.

		visit := fair.Visit{Finish: r.slotFinisher(slot)}
		if early {
			visit.AwaitSlot = r.slotAwaiter(slot)
		}
		ctx = fair.WithVisit(ctx, visit)
	}

	var pending Projection[ID]
	var result visitResult
	err := ErrGoexit // It is replaced unless the visit ends its goroutine.

	// When the visit ends, OnVisit runs first and endVisit second. Both are deferred, so that they run even if the
	// visit calls runtime.Goexit, and no second goroutine has to watch for that. Each has its own defer, so that
	// endVisit still runs if OnVisit calls Goexit too.
	defer func() {
		result.done = err == nil && len(pending) == 0
		result.stalls = values.stalls.all()
		r.endVisit(key, listingBegan, result)
	}()
	defer func() {
		cancelled := err != nil && r.ctx.Err() != nil
		if r.OnVisit != nil && !cancelled {
			r.callHook(func() { r.OnVisit(key, pending, err) })
		}
	}()

	err = runRecovered(func() (err error) {
		var found recordState
		pending, found, err = r.visit(values.attachTo(ctx), key, &r.wiring)

		// This calls methods of the user's errors, which may panic too.
		result = visitResult{
			found:      found,
			retryAfter: retryAfterOf(pending, err),
			noBackoff:  failure.IsConflict(err) || errors.Is(err, ErrBehind),
			settled:    failure.IsConflict(err) || errors.Is(err, ErrParked),
		}
		result.hasMore = errors.Is(err, fair.ErrMore)
		return err
	})
}

// slotFinisher returns the function that the visit of a woken key calls when nothing is left to do but to save its
// checkpoint. The visit then stops counting towards Concurrency. So more visits can be saving their checkpoints at
// once, and more of those writes can share a transaction.
func (r *sweep[K, ID]) slotFinisher(slot *fair.Slot) func() {
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()

		r.queues[wokenQueue].slots.Finish(slot)
		delete(r.queues[wokenQueue].turns, slot)
		r.fillSlotsLocked(wokenQueue)
	}
}

// endVisit forgets key or sets its backoff, according to result, and releases its slot.
func (r *sweep[K, ID]) endVisit(key K, listingBegan time.Time, result visitResult) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.busy.noteVisit(key, listingBegan, result)

	e := r.keys[key]
	e.pollAfter = time.Now().Add(result.retryAfter)
	e.hasMore = result.hasMore && r.Isolate
	if len(result.stalls) > 0 {
		e.stalls = result.stalls
	}

	succeeded := result.done || e.hasMore
	if succeeded && e.failures > 0 {
		r.resetBackoffLocked(e)
	}

	if !result.done && !result.settled && r.storePace.pause() > 0 {
		e.unfinished = true
	}

	switch {
	case result.done && e.unfinished: // A Provided.Call has left the key pending during the visit.
	case result.done:
		delete(r.keys, key)
	case result.noBackoff:
		e.backoffUntil = time.Now().Add(result.retryAfter)
	default:
		r.backOffLocked(e, result.retryAfter)
	}

	r.releaseLocked(key, e, result.done || result.hasMore)
}

// retryAfterOf returns the delay that the errors of a visit ask for. If the visit left entries pending, it is
// the shortest delay that any of them asks for, because the next visit can then finish that entry.
func retryAfterOf[ID comparable](pending Projection[ID], err error) time.Duration {
	if err != nil || len(pending) == 0 {
		return failure.After(err)
	}

	shortest := time.Duration(math.MaxInt64)
	for _, cause := range pending {
		shortest = min(shortest, failure.After(cause))
	}
	return shortest
}

// growStack grows the stack of a new goroutine in one step, while there is little to copy. Otherwise the runtime
// would grow it repeatedly, deep inside a visit, which takes a fifth of the visit's time.
//
// Call it with a negative i. The stack grows on entry, to make room for the array frame, but the function returns
// before it spends time on zeroing the array.
//
//go:noinline
func growStack(i int) byte {
	if i < 0 {
		return 0
	}
	var frame [10 << 10]byte
	return frame[i]
}
