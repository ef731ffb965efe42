package projected

import (
	"context"
	"time"

	"github.com/goferry/goferry/internal/base/fair"
)

// If a visit for a service's subscription has been queued for long, it needs extra store calls before it can call the
// handler, such as a rewrite of the checkpoint. Those store calls must not take up concurrency slots. So such a visit
// "starts early": it begins without a slot, and waits for one after those store calls. See [fair.Slots.StartEarly].
const (
	// lateAfter is how long a woken key waits in its queue before its visit may start early. The wait lets more of
	// the key's entries join the same visit.
	lateAfter = 500 * time.Millisecond
	// maxSlotWait is the most of Sweeper.Timeout that a visit which has started early spends waiting for its slot.
	// The wait is that long only if the running visits take far longer than earlier ones did.
	maxSlotWait = 2 * time.Second
)

// admitLocked returns the concurrency slot for the visit to the key of e, and whether the visit starts early, in
// which case the slot has yet to be granted. If the visit cannot start yet, slot is nil, and the result wait says
// when to try again: see [fair.Slots.Take].
func (r *sweep[K, ID]) admitLocked(e *keyEntry) (slot *fair.Slot, early bool, wait time.Duration) {
	slots := &r.queues[e.queue].slots

	isLate := r.startsEarly && e.queue == wokenQueue && time.Since(e.queuedAt) >= lateAfter
	if isLate {
		slot, wait = slots.StartEarly()
		return slot, true, wait
	}

	slot, wait = slots.Take()
	return slot, false, wait
}

// slotAwaiter returns the function with which an early visit waits for its slot.
func (r *sweep[K, ID]) slotAwaiter(slot *fair.Slot) func(context.Context) bool {
	slots := &r.queues[wokenQueue].slots

	return func(ctx context.Context) bool {
		r.mu.Lock()
		granted := slots.Request(slot)
		r.fillSlotsLocked(wokenQueue)
		r.mu.Unlock()

		select {
		case <-granted:
			return true
		case <-ctx.Done():
		case <-time.After(maxSlotWait):
		}

		r.mu.Lock()
		defer r.mu.Unlock()

		// The request may have been granted just before the lock was taken.
		withdrawn := slots.Withdraw(slot)
		return !withdrawn
	}
}

// startPromptKeysLocked starts the woken keys that are not late yet, ahead of those that are. It is for a sweeper that
// is yielding the store. If every key waited its turn, every visit would be late and need the extra store calls, and
// the store might never have the capacity to catch up.
func (r *sweep[K, ID]) startPromptKeysLocked() {
	q := &r.queues[wokenQueue]

	for ; len(q.waiting) > 0 && r.ctx.Err() == nil; q.waiting = q.waiting[:len(q.waiting)-1] {
		newest := q.waiting[len(q.waiting)-1]
		if !r.waitsInLocked(newest, wokenQueue) {
			continue
		}

		e := r.keys[newest]
		if time.Since(e.queuedAt) >= lateAfter {
			return
		}
		slot, _ := q.slots.Take()
		if slot == nil {
			return
		}
		r.startLocked(newest, e, slot, false)
	}
}
