package projected

import (
	"slices"
	"time"

	"github.com/goferry/goferry/internal/base/fair"
)

// With [Sweeper].Isolate, a visit that takes much longer than is typical is slow, and stops counting towards
// Concurrency: see [fair.Slots].
const (
	// maxSlowVisits bounds the slow visits of one queue.
	maxSlowVisits = 2048
	// minSlowAfter is the shortest time after which a visit is slow. A slow visit continues, but frees its slot.
	minSlowAfter = 250 * time.Millisecond
	// minSlowAfterWoken replaces minSlowAfter for woken keys. With 64 slots, the queue can then start 64 hanging
	// visits every 50 ms. So if a thousand keys hang at once, the keys behind them wait for less than a second.
	minSlowAfterWoken = 50 * time.Millisecond
)

// queueID is an index of sweep.queues.
type queueID int

const (
	// listedQueue has the keys that a listing has found. Without [Sweeper].Isolate it has all keys.
	listedQueue queueID = iota
	// wokenQueue has the keys that [Sweeper.Wake] has asked for.
	wokenQueue
	// retryQueue has the keys that have failed before, even if they were woken.
	retryQueue

	queueCount
)

// visitQueue is a queue of keys with concurrency slots of its own, so that its keys cannot delay the keys of
// another queue. sweep.mu guards it.
//
// The slices only give the order. Whether a key still waits here is recorded in its [keyEntry]. So a key that is
// forgotten or moves to another queue need not be searched for: it stays in the slice, and is dropped later by
// fillSlotsLocked or compactQueuesLocked.
type visitQueue[K comparable] struct {
	slots fair.Slots
	turns map[*fair.Slot]struct{} // the slots whose visits have a turn: see sweep_turns.go

	continued []K // a stack of the keys that continue a backlog; they go before the keys in waiting
	waiting   []K // the other keys, first in, first out

	fillTimer *time.Timer // runs fillSlotsLocked when a visit becomes slow and frees its slot; nil if not set
}

func (q *visitQueue[K]) isEmpty() bool { return len(q.continued) == 0 && len(q.waiting) == 0 }

// peek returns the next key. q must not be empty.
func (q *visitQueue[K]) peek() K {
	if len(q.continued) > 0 {
		return q.continued[len(q.continued)-1]
	}
	return q.waiting[0]
}

// pop removes the key that peek returns.
func (q *visitQueue[K]) pop() {
	if len(q.continued) > 0 {
		q.continued = q.continued[:len(q.continued)-1]
	} else {
		q.waiting = q.waiting[1:]
	}
}

// configureQueues sets the limits of each queue's slots.
func (r *sweep[K, ID]) configureQueues(yielding func() bool) {
	for id := range queueCount {
		r.queues[id].turns = map[*fair.Slot]struct{}{}

		slots := &r.queues[id].slots
		slots.Limit = r.Concurrency
		slots.Yielding = yielding
		if r.Isolate {
			slots.MaxSlow = maxSlowVisits
			slots.MinPatience = minSlowAfter
		}
	}
	r.queues[wokenQueue].slots.MinPatience = minSlowAfterWoken
}

// queueForLocked returns the queue in which the key of e belongs.
func (r *sweep[K, ID]) queueForLocked(e *keyEntry) queueID {
	switch {
	case !r.Isolate:
		return listedQueue
	case e.failures > 0:
		return retryQueue
	case e.woken:
		return wokenQueue
	}
	return listedQueue
}

// enqueueLocked adds key to the queue in which it belongs, and starts it at once if a slot is free.
func (r *sweep[K, ID]) enqueueLocked(key K, e *keyEntry) {
	e.state = keyQueued
	e.unfinished = false
	e.queue = r.queueForLocked(e)

	q := &r.queues[e.queue]
	if e.hasMore && r.maxVisits == 0 {
		// A key that continues a backlog goes to the front. It keeps its queuedAt, because its remaining entries have
		// been waiting since then. With turns it must queue again, because a few long backlogs would keep them all.
		q.continued = append(q.continued, key)
	} else {
		e.queuedAt = time.Now()
		q.waiting = append(q.waiting, key)
	}

	r.fillSlotsLocked(e.queue)
}

// waitsInLocked reports whether key is waiting in the queue id.
func (r *sweep[K, ID]) waitsInLocked(key K, id queueID) bool {
	e := r.keys[key]
	return e != nil && e.state == keyQueued && e.queue == id
}

// compactQueuesLocked removes from each queue the keys that no longer wait in it: see [visitQueue].
func (r *sweep[K, ID]) compactQueuesLocked() {
	for id := range queueCount {
		isStale := func(key K) bool { return !r.waitsInLocked(key, id) }

		q := &r.queues[id]
		q.continued = slices.DeleteFunc(q.continued, isStale)
		q.waiting = slices.DeleteFunc(q.waiting, isStale)
	}
}

// fillSlotsLocked starts the keys of a queue, as long as keys are waiting and slots are free.
func (r *sweep[K, ID]) fillSlotsLocked(id queueID) {
	if r.maxVisits > 0 {
		r.fillTurnsLocked()
		return
	}

	q := &r.queues[id]

	// Visits that have started without a slot (see sweep_early.go) get their slots before any new visit does.
	grantWait := q.slots.Grant()
	r.fillSlotsLaterLocked(id, grantWait)

	if id == wokenQueue && q.slots.IsYielding() {
		r.startPromptKeysLocked()
	}

	for !q.isEmpty() && r.ctx.Err() == nil {
		key := q.peek()
		if !r.waitsInLocked(key, id) {
			q.pop()
			continue
		}

		e := r.keys[key]
		slot, early, wait := r.admitLocked(e)
		if slot == nil {
			r.fillSlotsLaterLocked(id, wait)
			return
		}

		q.pop()
		r.startLocked(key, e, slot, early)
	}
}

// fillSlotsLaterLocked schedules fillSlotsLocked to run after the duration wait, when a running visit will count as
// slow and so free its slot. It does nothing if the queue's timer is already set, or if wait is 0, which means that
// only the end of a visit can free a slot.
func (r *sweep[K, ID]) fillSlotsLaterLocked(id queueID, wait time.Duration) {
	q := &r.queues[id]
	if wait <= 0 || q.fillTimer != nil {
		return
	}

	q.fillTimer = time.AfterFunc(wait, func() {
		r.mu.Lock()
		defer r.mu.Unlock()

		q.fillTimer = nil
		r.fillSlotsLocked(id)
	})
}

// startLocked starts the goroutine of a key to which admitLocked has given a slot. The goroutine polls the key if the
// key is in backoff, and otherwise visits it.
func (r *sweep[K, ID]) startLocked(key K, e *keyEntry, slot *fair.Slot, early bool) {
	var listingBegan time.Time
	if !e.woken && e.listedIn == r.rounds {
		listingBegan = r.listingBegan
	}

	r.running[key] = time.Now()
	e.state = keyRunning
	e.slot = slot
	e.woken = false
	e.hasMore = false

	if r.inBackoffLocked(e) {
		r.visits.Go(func() { r.poll(key) })
		return
	}

	queue := e.queue // The goroutine may not read e without the lock.
	r.visits.Go(func() { r.runVisit(key, queue, slot, early, listingBegan) })
}

// releaseLocked frees the slot of a key whose visit or poll has ended, and gives it to the next key. It queues key
// again if another visit was requested. If succeeded is true, the time taken goes into the typical duration of a
// visit, which decides when a visit counts as slow.
func (r *sweep[K, ID]) releaseLocked(key K, e *keyEntry, succeeded bool) {
	queue := e.queue // Queueing the key again may change e.queue.
	r.queues[queue].slots.Release(e.slot, succeeded)
	delete(r.queues[queue].turns, e.slot)

	delete(r.running, key)
	e.slot = nil
	e.state = keyIdle

	if e.woken {
		r.wakeLocked(key) // It adds a new keyEntry if the visit has removed e from r.keys.
	} else if e.hasMore {
		r.enqueueLocked(key, e)
	}

	r.fillSlotsLocked(queue)
}
