package ferry

import (
	"maps"
	"time"
)

// The stages of an input, which are the states of its waiter:
//
//	          no room          room          in a batch        the call returned
//	Submit ────────────> waiting ───> queued ──────────> inFlight ──────────> settled
//	  │                                ^  ^                 │
//	  └────────────────────────────────┘  └─────────────────┘
//	          room                         the batch is sent again in parts
//
// A caller that leaves while its input is waiting or queued takes the input back. One that leaves
// while it is in flight leaves it in its batch. Close settles what is waiting, and, when it gives
// up, what is queued, with ErrClosed.
//
// Two kinds of bounds hold an input back, one after the other:
//
//   - A place of its key: there are Config.MaxQueuedPerKey. Those who wait for one are in
//     lane.waitingForPlace, and hold nothing that other keys could use.
//   - Room in the ferry: Config.MaxQueued and MaxQueuedWeight. Those who wait for it are in
//     Ferry.waitingForRoom, and hold a place of their key already.
//
// The stages of a lane:
//
//	  ┌───────────────────────┐ it need not linger
//	  │                       v
//	empty ──> lingering ──> ready ──> busy
//	  ^                                 │
//	  └─────────────────────────────────┘ the call returned; on from here if more is queued
//
// fill makes a lane busy, and finish ends that. updateStage makes the other steps: it is called
// whenever the queue of a lane has changed. endLingers makes all lanes ready that linger, when a
// bound is reached, by Flush and by Close.
//
// So a lane with something queued always gets on. If it is busy, finish will call updateStage. If
// it lingers, the timer of Ferry.linger is armed. If it is ready it is in Ferry.slotQueue, and no
// wake-up is lost there, because this holds whenever Ferry.mu is free:
//
//	slotQueue is empty, or all slots are taken, or workers.waking is set
//
// workers.waking is set while a worker is on its way to next, where it takes the lane whose turn
// it is. Whoever may have changed one of the three gives Ferry.mu up by unlock, which looks at them
// last, and sends for a worker if none is on its way.
//
// The queue also has busy lanes, whose calls want to go on after a pause. They need a slot, but no
// worker. unlock and next call resumePaused before they look at the queue, which gives slots to
// those whose turn it is.
//
// Ferry.mu guards all of this: stages, lists and counts.

// lane serializes the calls of one key. It is in Ferry.lanes exactly while an input of the key is
// waiting, queued or in flight, and is reused for another key afterwards. Its queue is in acceptance
// order, and batches are taken from the front. It has a batch exactly while it is busy, and it stays
// busy until the call has returned, even if the callers were answered earlier. So two calls of a key
// never overlap. keyless.go and rank.go describe the two exceptions. Ferry.mu guards all fields.
type lane[K comparable, I, O any] struct {
	node            node[*lane[K, I, O]] // in Ferry.linger, or in Ferry.slotQueue, where since is that of its last input when it joined
	single          node[*lane[K, I, O]] // in slotQueue.single, or without a value
	joined          int                  // slotQueue.given when the lane joined that queue
	key             K
	queue           list[*waiter[K, I, O]] // the inputs that are queued
	byRank          rankHeap[K, I, O]      // empty unless the ferry has ranks
	weight          int                    // of the inputs in queue
	waitingForPlace list[*waiter[K, I, O]]
	places          int             // taken, by the inputs in queue and by those of the key in Ferry.waitingForRoom
	flushing        int             // the flushers of the inputs in queue: a lane that has one does not linger
	batch           *batch[K, I, O] // in flight, nil if there is none
	stage           stage
}

// stage is where a lane stands: see the drawing at the top of this file.
type stage int

const (
	empty     stage = iota // nothing is queued, or updateStage has yet to look
	lingering              // something is queued, and waits for more to share its batch
	ready                  // waits for a slot
	busy                   // a batch is in flight, and nothing else of the key may be
)

// laneOf returns the lane of key. It makes one if there is none.
func (f *Ferry[K, I, O]) laneOf(key K) *lane[K, I, O] {
	l := f.lanes[key]
	if l == nil {
		if last := len(f.spareLanes) - 1; last >= 0 {
			l, f.spareLanes = f.spareLanes[last], f.spareLanes[:last]
		} else {
			l = &lane[K, I, O]{}
			l.node.value = l
		}
		l.key = key
		f.lanes[key] = l
		f.peakLanes = max(f.peakLanes, len(f.lanes))
	}
	return l
}

// oldestSince returns when the oldest queued input of l was submitted. There must be one. Only the parts of
// split batches, at the front of the queue, can be out of order.
func (l *lane[K, I, O]) oldestSince() time.Duration {
	oldest := l.queue.head.since
	for w := range l.queue.all {
		oldest = min(oldest, w.node.since)
		if w.part == 0 {
			break
		}
	}
	return oldest
}

// shrinkAt is the smallest peak after which the map of lanes is replaced by a small one, because
// the memory of a Go map never shrinks.
const shrinkAt = 1024

// updateStage gives l the stage that fits what has become of it, and forgets it when nothing of its
// key is left.
func (f *Ferry[K, I, O]) updateStage(l *lane[K, I, O]) {
	switch {
	case l.stage == busy || l.stage == ready && l.queue.len > 0:
		return // finish will ask again, or the lane keeps its turn.
	case l.queue.len == 0:
		f.unlist(l)
		if f.keyless && f.callsOut.len > 0 {
			return // The lane stays for its calls, although it is not busy.
		}
		if l.places == 0 && l.waitingForPlace.len == 0 {
			f.forget(l)
		}
	case !f.mayLinger(l):
		f.endLinger(l)
	case l.stage == empty:
		now := f.clock.now()
		if now-l.queue.head.since >= f.cfg.Linger {
			f.endLinger(l) // Its first input has waited that long already, during the last call.
			return
		}
		l.stage = lingering
		f.linger.push(&l.node, now)
	}
}

// unlist takes l out of the list that lanes of its stage are in.
func (f *Ferry[K, I, O]) unlist(l *lane[K, I, O]) {
	switch l.stage {
	case lingering:
		f.linger.remove(&l.node)
	case ready:
		f.slotQueue.leave(l)
	}
	l.stage = empty
}

// maxSpare bounds the lanes that are kept to be used again for later keys.
const maxSpare = 256

// forget removes l, of whose key nothing is left. When the last lane of a ferry that is closing has
// gone, the ferry has drained.
func (f *Ferry[K, I, O]) forget(l *lane[K, I, O]) {
	delete(f.lanes, l.key)
	if len(f.spareLanes) < maxSpare {
		*l = lane[K, I, O]{}
		l.node.value = l
		f.spareLanes = append(f.spareLanes, l)
	}
	if f.peakLanes >= shrinkAt && len(f.lanes) <= f.peakLanes/8 {
		f.peakLanes = len(f.lanes)
		lanes := make(map[K]*lane[K, I, O], f.peakLanes)
		maps.Copy(lanes, f.lanes)
		f.lanes = lanes
	}
	f.checkDrained()
}

// mayLinger reports whether l, which has something queued, should wait for more. It should not when
// somebody waits for what it has: Close, a flusher, or the other parts of a batch that was split.
// Nor when its batch is full or a bound is reached, because then no more could join it.
func (f *Ferry[K, I, O]) mayLinger(l *lane[K, I, O]) bool {
	return f.cfg.Linger > 0 && !f.closing && l.flushing == 0 && l.queue.head.value.part == 0 &&
		l.queue.len < f.cfg.MaxBatch && l.weight < f.cfg.MaxWeight &&
		l.places < f.cfg.MaxQueuedPerKey && l.waitingForPlace.len == 0 && !f.isFull()
}

// endLingers makes every lane ready that lingers, in the order in which they began to.
func (f *Ferry[K, I, O]) endLingers() {
	for l := range f.linger.all {
		f.endLinger(l)
	}
}

// endLinger makes l ready, whether it lingers or is empty.
func (f *Ferry[K, I, O]) endLinger(l *lane[K, I, O]) {
	f.unlist(l)
	l.stage = ready
	f.slotQueue.join(l)
}
