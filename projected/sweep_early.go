package projected

import (
	"context"
	"time"

	"github.com/goferry/goferry/internal/pipeline/fair"
)

// A visit of a service's subscription needs more store calls when it is late. Those calls must not take up
// slots, so a late visit starts early and waits for its slot afterwards: see [fair.Slots.StartEarly].
const (
	// lateAfter is how long a woken key waits in its queue before it may start early. While it is queued, more
	// of its entries can join the same visit.
	lateAfter = 500 * time.Millisecond
	// maxSlotWait bounds the part of its Timeout that an early visit spends waiting for its slot. It is reached
	// only if the running visits take far longer than earlier ones did.
	maxSlotWait = 2 * time.Second
)

// admitLocked returns the slot for the visit of e, and whether the visit starts early. If the visit cannot start
// yet, slot is nil, and wait says when to try again: see [fair.Slots.Take].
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
func (r *sweep[K, ID]) slotAwaiter(slot *fair.Slot) fair.AwaitSlot {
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
