package ferry

import (
	"context"
	"time"
)

// waiter is one submitted input and the caller who waits for its answer. It is in at most one list,
// which its state names, and it is answered at most once. Only the caller's goroutine recycles it. A waiter
// that is gone is never recycled, because its batch may still refer to it.
type waiter[K comparable, I, O any] struct {
	node     node[*waiter[K, I, O]]  // in waitsIn, the queue of its lane, or its batch; since is when it was submitted
	lane     *lane[K, I, O]          // until settled: lanes are used again
	waitsIn  *list[*waiter[K, I, O]] // while waiting: lane.waitingForPlace or Ferry.waitingForRoom
	state    state
	part     uint64     // the number of the part that it is in, if its batch was split; otherwise 0
	gone     bool       // the caller left while the input was in flight
	flushers []*flusher // see flusher
	ranking  ranking    // see rank.go

	// Written by the goroutine of the caller. Others read them once the waiter is in a list.
	ctx       context.Context
	deadline  time.Duration // of ctx, by the clock of the ferry; the largest value if it has none
	input     I
	weight    int
	impatient bool // only the caller reads it: it has to wait for room, and may not for ever
	early     *O   // only the caller reads it: the provisional answer that it has left with

	// The answer, written before answered is sent to. That has room for one message, so that
	// whoever answers never waits for the caller.
	out      O
	err      error
	answered chan struct{}
}

// state is how far an input has come: see the drawing at the top of lane.go.
type state int

const (
	waiting  state = iota // for a place or for room; not accepted yet
	queued                // accepted, and not handed to a call
	inFlight              // handed to a call
	settled               // answered, or about to be
)

func newWaiter[K comparable, I, O any]() *waiter[K, I, O] {
	w := &waiter[K, I, O]{answered: make(chan struct{}, 1)}
	w.node.value = w
	return w
}

// answer hands w back to its caller. It is not touched after that, because the caller may use it
// for a later input at once.
func (w *waiter[K, I, O]) answer(err error) {
	w.err = err
	w.answered <- struct{}{}
}

// answerStillOut answers w, whose call has not returned in time. If the call has told its answers
// beforehand (see [callctx.Teller]) w gets its own, otherwise ErrStillOut.
func (w *waiter[K, I, O]) answerStillOut(key K, answers func(I) (O, bool)) {
	err := error(&Error{Key: key, Sent: true, Unknown: true, Err: ErrStillOut})
	defer func() { w.answer(err) }() // Deferred, because user code may call runtime.Goexit.
	if out, known := provisionalAnswer(answers, w.input); known {
		w.out, err = out, nil
	}
}

// await blocks until w is answered, or the context of its caller ends: then it returns false.
// later are the other waiters of the same caller, and may be nil.
func (f *Ferry[K, I, O]) await(w *waiter[K, I, O], later []*waiter[K, I, O], cd *countdown) (answered bool) {
	leave := w.ctx.Done()
	if leave == nil {
		<-w.answered
		return true
	}
	for w.early == nil {
		select {
		case <-w.answered:
			return true
		case <-leave:
			return false
		case <-cd.fired:
		}
		cd.next()
		f.nearDeadline(w, cd.firings >= lastCall)
		for _, other := range later {
			if other != nil {
				f.nearDeadline(other, cd.firings >= lastCall)
			}
		}
	}
	return true
}

// awaitRoom returns false when the time is up that w may wait for room. It returns true at once if
// it need not wait or may for ever, and otherwise when there is something for await to find.
func (f *Ferry[K, I, O]) awaitRoom(w *waiter[K, I, O]) bool {
	if !w.impatient {
		return true
	}
	timer := time.NewTimer(time.Duration(f.cfg.Overflow) - (f.clock.now() - w.node.since))
	defer timer.Stop()
	select {
	case <-w.answered:
		w.answered <- struct{}{} // Put back for await.
	case <-w.ctx.Done():
	case <-timer.C:
		return false
	}
	return true
}

// collect returns the answer of w.
func (f *Ferry[K, I, O]) collect(w *waiter[K, I, O]) (O, error) {
	if w.early != nil {
		return *w.early, nil // Its batch still has w.
	}
	out, err := w.out, w.err
	f.recycleWaiter(w)
	return out, err
}

// recycleWaiter keeps w for a later input. Nothing else may refer to it any more.
func (f *Ferry[K, I, O]) recycleWaiter(w *waiter[K, I, O]) {
	*w = waiter[K, I, O]{answered: w.answered}
	w.node.value = w
	f.waiterPool.Put(w)
}

// leave is for a caller whose context has ended. It takes the input back if that is not in flight,
// and returns what is known of it. If the answer is there already, it returns that.
func (f *Ferry[K, I, O]) leave(w *waiter[K, I, O]) (O, error) {
	reason := w.ctx.Err() // Before the lock is taken, because a context is code of the user.
	timedOut := isTimeout(reason)
	if f.cfg.StallAfter > 0 && timedOut {
		f.nearDeadline(w, true)
	}
	if w.early != nil {
		return f.collect(w)
	}
	f.mu.Lock()
	// The one lane of a keyless ferry is always first, so there the position of the input decides.
	farBack := f.keyless && w.state == queued && w.node.prev != nil
	if !timedOut && !farBack {
		f.slotQueue.noteHangUp(w, f.clock.now())
	}
	was := w.state
	left := &Error{Sent: was == inFlight || w.part != 0, Unknown: was == inFlight, Err: reason}
	if was != settled {
		left.Key = w.lane.key
	}
	switch was {
	case waiting:
		f.stopWaiting(w)
	case queued:
		f.withdraw(w)
	case inFlight:
		w.gone = true
		w.lane.batch.waste.abandoned.Add(1)
	}
	f.unlock()
	switch was {
	case settled:
		<-w.answered
		return f.collect(w)
	case waiting, queued:
		f.recycleWaiter(w)
	}
	var none O
	return none, left
}

// refuseWaiting refuses w, which has waited for room as long as it may. It returns nil if w has
// been accepted or answered meanwhile.
func (f *Ferry[K, I, O]) refuseWaiting(w *waiter[K, I, O]) error {
	f.mu.Lock()
	if w.state != waiting {
		f.unlock()
		return nil
	}
	key, err := w.lane.key, f.refuse(f.boundOf(w))
	f.stopWaiting(w)
	f.unlock()
	f.recycleWaiter(w)
	f.cfg.Observer.overloaded(key, err)
	return &Error{Key: key, Err: err}
}
