package projected

import (
	"context"
	"time"

	"github.com/goferry/goferry/internal/pipeline/fair"
)

// The visits of a service's subscriptions need more store calls when they are late. These must not take up
// slots, so a late visit starts early and waits for its slot afterwards: see [fair.Slots.StartEarly].
const (
	// lateAfter is the time in the queue from which a woken key starts early. Until then it waits there,
	// where more of its entries can join one visit.
	lateAfter = 500 * time.Millisecond
	// maxSlotWait bounds the part of its Timeout that an early visit spends waiting. It is reached only if
	// the running visits take far longer than those before them.
	maxSlotWait = 2 * time.Second
)

// admit returns the slot for the visit of e, and whether the visit starts early.
// If there is none, wait is that of [fair.Slots.Take]. r.mu is held.
func (r *sweep[K, ID]) admit(e *entry) (slot *fair.Slot, early bool, wait time.Duration) {
	s := &r.shares[e.share]

	isLate := r.startsEarly && e.share == wokenShare && time.Since(e.queued) >= lateAfter
	if isLate {
		slot, wait = s.StartEarly()
		return slot, true, wait
	}

	slot, wait = s.Take()
	return slot, false, wait
}

// slotAwaiter returns the function with which an early visit waits for its slot.
func (r *sweep[K, ID]) slotAwaiter(slot *fair.Slot) fair.AwaitSlot {
	s := &r.shares[wokenShare]
	return func(ctx context.Context) bool {
		r.mu.Lock()
		granted := s.Request(slot)
		r.fillSlots(wokenShare)
		r.mu.Unlock()

		select {
		case <-granted:
			return true
		case <-ctx.Done():
		case <-time.After(maxSlotWait):
		}

		r.mu.Lock()
		defer r.mu.Unlock()
		return !s.Withdraw(slot)
	}
}
