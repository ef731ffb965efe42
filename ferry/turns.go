package ferry

import "time"

// turns is the queue of the lanes that wait for a slot: to send their next batch or, if they are
// busy, to let their call go on after a pause. First come, first served.
//
// That alone would be hard on keys that are seldom used: beside many hot ones each of their inputs
// would wait for a batch of every hot key. So when more lanes wait than there are slots, every
// second turn goes to the first lane that has a single input, and has waited for half as many turns
// as there are slots. It passes those before it. Whoever is the n-th in the queue still gets one of
// the next 2n turns.
//
// Under overload that order would spend every slot on callers that leave before their call returns. So
// while the first lane is about to expire, turns go to the last, and are not counted above. Nothing is
// rejected: a lane that is passed over keeps its place. A caller without a deadline is expected to cancel
// when those before it did: see hangUps.
type turns[K comparable, I, O any] struct {
	list[*lane[K, I, O]]
	slots  int
	single list[*lane[K, I, O]] // those of the list that may pass others, in the same order
	given  int                  // turns so far
	passed bool                 // the last turn was that of a lane that passed others

	now      time.Duration // when a worker last looked for a lane, so that next does not change under the lock
	callTime time.Duration // how long the latest successful call took
	hangUps  hangUps
}

// join puts l at the end of the queue. Neither calls after a pause nor parts of a batch that was
// split may pass others: their keys have had a turn for these inputs.
func (t *turns[K, I, O]) join(l *lane[K, I, O]) {
	t.pushBack(&l.node)
	l.joined = t.given
	if l.stage == ready {
		l.node.since = l.queue.tail.since
	}
	if l.stage == ready && l.queue.len == 1 && l.queue.head.value.part == 0 {
		l.single.value = l
		t.single.pushBack(&l.single)
	}
}

// stay is called when l has more than a single input. It does not pass others any more.
func (t *turns[K, I, O]) stay(l *lane[K, I, O]) {
	if l.single.value != nil {
		t.single.remove(&l.single)
		l.single.value = nil
	}
}

// leave takes l out of the queue.
func (t *turns[K, I, O]) leave(l *lane[K, I, O]) {
	t.stay(l)
	t.remove(&l.node)
}

// next returns the lane whose turn it is. There must be one in the queue.
func (t *turns[K, I, O]) next() *lane[K, I, O] {
	if t.isExpiring(t.head.value) || t.isAboutToHangUp(t.head.value) {
		return t.tail.value
	}
	if t.len > t.slots && !t.passed && t.single.len > 0 {
		if l := t.single.head.value; 2*(t.given-l.joined) >= t.slots && !t.isExpiring(l) && !t.isAboutToHangUp(l) {
			return l
		}
	}
	return t.head.value
}

// isExpiring reports whether the first input of l has used up half of its time, and has less left than a
// call takes. Inputs that came after l had joined do not count, or a busy key would never be served.
func (t *turns[K, I, O]) isExpiring(l *lane[K, I, O]) bool {
	first := l.queue.head
	if l.stage != ready || first.since > l.node.since {
		return false
	}
	return first.value.deadline < t.now+min(t.callTime, t.now-first.since)
}

// take gives the next lane its turn, and takes it out of the queue.
func (t *turns[K, I, O]) take() *lane[K, I, O] {
	l := t.next()
	t.passed = l != t.head.value
	if !t.passed {
		t.hangUps.served()
	}
	t.given++
	t.leave(l)
	return l
}
