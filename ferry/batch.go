package ferry

import (
	"context"
	"runtime/debug"
	"time"

	"github.com/goferry/goferry/failure"
)

// batch is one call: the inputs that it carries, and its outcome. The n-th waiter belongs to the n-th
// input. The waiters leave the batch once and all together, through takeWaiters, so a call that returns
// after abandon finds none to answer. The struct is reused for a later call. The slice of inputs and the
// context are not, because the user's function may keep them.
type batch[K comparable, I, O any] struct {
	ferry     *Ferry[K, I, O]
	context   *callContext[K, I, O]
	node      node[*batch[K, I, O]] // in Ferry.unanswered, until its callers are answered; since is the start of the call
	calling   node[*batch[K, I, O]] // in Ferry.callsOut, until the call returns; since is the same
	lane      *lane[K, I, O]        // nil before the batch is filled
	key       K
	inputs    []I
	waiters   list[*waiter[K, I, O]] // guarded by Ferry.mu; empty when they are settled, or queued again
	oldest    time.Duration          // when the oldest input was submitted
	weight    int
	flushers  []*flusher // guarded by Ferry.mu; see flusher
	laneCount int        // the lanes of the ferry when the batch was filled
	told      Batch      // what observers are told, if there are any
	waste     waste

	// The outcome. Only the goroutine that makes the call touches these.
	outs     []O
	err      error
	unknown  bool // err does not say that nothing was written
	timedOut bool // err is that of a deadline
	split    bool // nothing was written, and the inputs are to be sent again in parts
	culprit  int  // the index of the input at fault, -1 if the error does not tell it
}

// newBatch returns an empty batch with a new context.
func (f *Ferry[K, I, O]) newBatch() *batch[K, I, O] {
	b := f.batchPool.Get().(*batch[K, I, O])
	b.ferry, b.node.value, b.calling.value = f, b, b
	b.context = &callContext[K, I, O]{ferry: f}
	return b
}

// recycleBatch keeps b for a later call. Its callers have been answered.
func (f *Ferry[K, I, O]) recycleBatch(b *batch[K, I, O]) {
	*b = batch[K, I, O]{}
	f.batchPool.Put(b)
}

// fill moves as many inputs from the queue of l to b as a batch may have, and gives b a slot. Parts
// of a batch that was split are not mixed, nor joined by later inputs.
func (f *Ferry[K, I, O]) fill(b *batch[K, I, O], l *lane[K, I, O], now time.Duration) {
	limit := f.chooseInputsLocked(l)
	n, first := 0, l.queue.head.value
	for w := range l.queue.all {
		if n == limit || w.weight > f.cfg.MaxWeight-b.weight || w.part != first.part {
			break
		}
		n++
		b.weight += w.weight
	}
	b.lane, b.key, b.laneCount = l, l.key, len(f.lanes)
	b.oldest = first.node.since
	b.context.batch, b.context.first, b.context.values, b.context.start = b, first.ctx, first.ctx, now
	b.context.lane, b.context.slot = l, holdsSlot
	f.slotsTaken++
	b.calling.since = now
	f.callsOut.pushBack(&b.calling)
	if n == 1 {
		b.inputs = b.context.single[:0]
	} else {
		b.inputs = make([]I, 0, n)
	}
	for range n {
		w := l.queue.head.value
		f.release(w)
		l.flushing -= len(w.flushers)
		w.state = inFlight
		b.oldest = min(b.oldest, w.node.since)
		b.inputs = append(b.inputs, w.input)
		b.waiters.pushBack(&w.node)
	}
	l.stage, l.batch = busy, b
	f.unanswered.push(&b.node, now)
	if f.cfg.StallAfter > 0 {
		f.watch(b.context, now)
	}
	f.admit(l)
	if f.keyless {
		f.reopenLocked(l, b)
	}
}

// chooseInputsLocked puts the inputs for the next batch of l at the front of its queue, and returns how many
// the batch may take from there.
func (f *Ferry[K, I, O]) chooseInputsLocked(l *lane[K, I, O]) int {
	limit := f.batchLimit(l.key)

	switch {
	case l.queue.head.value.part != 0:
		return limit
	case f.rank != nil:
		return l.moveLowestToFront(limit, f.cfg.MaxWeight)
	case f.keyless && (f.slotQueue.isExpiring(l) || f.slotQueue.isAboutToHangUp(l)):
		return l.moveNewestToFront(limit, f.cfg.MaxWeight)
	}
	return limit
}

// run makes the call. If the call panics, that is its error. If it calls runtime.Goexit this
// goroutine ends after the deferred function, and work sees to the rest.
func (b *batch[K, I, O]) run() {
	b.err, b.unknown = ErrGoexit, true // This stays if the call neither returns nor panics.
	var ctx context.Context = b.context
	defer func() {
		if v := recover(); v != nil {
			b.err, b.unknown, b.split = &failure.PanicError{Value: v, Stack: debug.Stack()}, true, false
		}
		o := &b.ferry.cfg.Observer
		b.context.end(o.BatchEnded == nil)
		if o.BatchEnded != nil {
			b.told.Split = b.split
			b.waste.addTo(&b.told, b.err)
			// For the ferry the hook is inside the call: a Flush in it would wait for this very
			// batch, and is refused. So the context has returned only afterwards.
			o.ended(ctx, b.told, b.err)
			b.context.end(true)
		}
	}()
	noValues := b.context.chooseValues()
	if b.ferry.cfg.Observer.watchesBatches() {
		b.told = b.info()
		ctx = b.ferry.cfg.Observer.started(ctx, b.told)
	}
	if noValues != nil {
		b.err, b.unknown = noValues, false
		return
	}
	b.outs, b.err = b.ferry.call(ctx, b.key, b.inputs)
	if b.err == nil && len(b.outs) != len(b.inputs) {
		b.err = &CountError{Got: len(b.outs), Want: len(b.inputs)}
	}
	if b.err == nil {
		return
	}
	b.unknown = !failure.IsNotWritten(b.err) // Here and not under the lock, because it calls methods of the user's error.
	b.timedOut = isTimeout(b.err)
	if len(b.inputs) > 1 {
		b.culprit, b.split = failure.Divide(b.err)
	}
}

// finish ends b, whose call has returned: its slot and its lane are free. It returns the waiters to
// answer when the lock is released.
func (f *Ferry[K, I, O]) finish(b *batch[K, I, O]) (waiters list[*waiter[K, I, O]]) {
	f.callsOut.remove(&b.calling)
	f.unwatch(b.context)
	f.resize(b)
	if b.err == nil {
		f.slotQueue.callTime, f.longestRead = f.lastReturn-b.calling.since, 0
	}
	wasStalled := b.context.isStalled()
	f.freeSlot(b.context)
	if !f.keyless {
		b.lane.stage, b.lane.batch = empty, nil
	}
	if b.split {
		f.putBack(b)
	} else {
		waiters = f.settle(b)
	}
	if wasStalled {
		f.admit(b.lane) // The key may use the reserved capacity again.
	}
	f.updateStage(b.lane)
	return waiters
}

// takeWaiters takes its waiters from b. There are none if abandon has answered them.
func (f *Ferry[K, I, O]) takeWaiters(b *batch[K, I, O]) list[*waiter[K, I, O]] {
	waiters := b.waiters
	if waiters.len > 0 {
		b.waiters, b.context.batch = list[*waiter[K, I, O]]{}, nil
		f.unanswered.remove(&b.node)
	}
	return waiters
}

// settle marks the waiters of b as settled and returns them, to be answered when the lock is
// released.
func (f *Ferry[K, I, O]) settle(b *batch[K, I, O]) list[*waiter[K, I, O]] {
	waiters := f.takeWaiters(b)
	if waiters.len == 0 {
		return waiters
	}
	for w := range waiters.all {
		w.state = settled
		laneFlushed(w.flushers)
	}
	laneFlushed(b.flushers)
	return waiters
}

// abandon answers the callers of b, whose call has not returned in time. The lane and the slot stay
// taken until it does, because two calls of a key must never be out at once. Another goroutine
// answers, because that runs functions of the user and f.mu is held here.
func (f *Ferry[K, I, O]) abandon(b *batch[K, I, O]) {
	f.overdue++
	key, told, waiters, answers := b.key, b.info(), f.settle(b), b.context.provisional()
	b.context.unanswered = answers == nil && b.context.followUp == nil
	f.workers.alive.Go(func() {
		f.cfg.Observer.overdue(told)
		for w := range waiters.all {
			w.answerStillOut(key, answers)
		}
	})
}

// answer gives its answer to each of waiters, which were those of b.
func (b *batch[K, I, O]) answer(waiters list[*waiter[K, I, O]], err error, unknown bool) {
	if waiters.len == 0 {
		return // abandon has answered them, or their inputs are queued again.
	}
	if err != nil {
		err = &Error{Key: b.key, Sent: true, Unknown: unknown, Err: err}
	}
	i := 0
	for w := range waiters.all {
		if err == nil {
			w.out = b.outs[i]
		}
		w.answer(err)
		i++
	}
}

// info returns what observers are told of b.
func (b *batch[K, I, O]) info() Batch {
	return Batch{
		Key:    b.key,
		Size:   len(b.inputs),
		Weight: b.weight,
		// The clock is read before the lock is taken, so an input may seem to come after the start.
		Wait:  max(b.node.since-b.oldest, 0),
		Start: b.ferry.clock.time(b.node.since),
		Lanes: b.laneCount,
	}
}
