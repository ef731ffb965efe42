package projected

import (
	"cmp"
	"slices"
)

// A service's subscription may have a strict limit on its calls: see [fair.Options].MaxVisits. A visit then needs a
// turn as well as a slot. All queues share the turns, and a visit keeps its turn however slow it is.
//
// Keys wait for their turn in the queues. If they waited inside their visits, the wait would use up Sweeper.Timeout,
// and each would need a heartbeat, which would also keep an idle process from taking the key.

// fillTurnsLocked is fillSlotsLocked for a sweep with turns. It serves all queues.
func (r *sweep[K, ID]) fillTurnsLocked() {
	for r.ctx.Err() == nil && r.turnsTakenLocked() < r.maxVisits {
		if !r.startTurnLocked() {
			return
		}
	}
}

func (r *sweep[K, ID]) turnsTakenLocked() (taken int) {
	for id := range queueCount {
		taken += len(r.queues[id].turns)
	}
	return taken
}

// startTurnLocked gives a turn to the next key, and reports whether there was one with a free slot.
func (r *sweep[K, ID]) startTurnLocked() bool {
	for _, id := range r.waitingQueuesLocked() {
		q := &r.queues[id]
		slot, wait := q.slots.Take()
		if slot == nil {
			r.fillSlotsLaterLocked(id, wait)
			continue
		}

		key := q.peek()
		q.pop()
		q.turns[slot] = struct{}{}
		r.startLocked(key, r.keys[key], slot, false)
		return true
	}
	return false
}

// waitingQueuesLocked returns the queues in which a key waits, in the order of their right to the next turn.
//
// The queue with the fewest turns is first, and among equals the one whose next key has waited longest. A rotation
// would not do, because it would allow only one healthy visit for each retry that hangs for a minute.
func (r *sweep[K, ID]) waitingQueuesLocked() (ids []queueID) {
	for id := range queueCount {
		q := &r.queues[id]
		for !q.isEmpty() && !r.waitsInLocked(q.peek(), id) {
			q.pop()
		}
		if !q.isEmpty() {
			ids = append(ids, id)
		}
	}

	slices.SortFunc(ids, func(first, second queueID) int {
		a, b := &r.queues[first], &r.queues[second]
		return cmp.Or(
			cmp.Compare(len(a.turns), len(b.turns)),
			r.keys[a.peek()].queuedAt.Compare(r.keys[b.peek()].queuedAt),
		)
	})
	return ids
}
