package ferry

import (
	"context"
	"maps"
	"slices"
	"time"
)

// Close rejects new inputs, and those blocked by backpressure, with [ErrClosed]. It ends every
// linger, blocks until all accepted inputs have their results and the ferry's goroutines have
// ended, including projections that have outlived their calls, and returns nil.
//
// If ctx ends first, queued inputs fail with ErrClosed and the calls in flight are cancelled. Calls
// that return within Config.CancelGrace still deliver their results. The callers of the others get
// an unknown outcome, and Close returns the error of ctx. The goroutines of those calls remain
// until the calls return.
//
// With a context that never ends, Close waits as long as a call takes. It is idempotent and safe
// for concurrent use. Inside a call of the same ferry, where it would deadlock, it does nothing and
// returns [ErrReentrant].
func (f *Ferry[K, I, O]) Close(ctx context.Context) error {
	if ctx.Value(f) != nil {
		return ErrReentrant
	}
	f.mu.Lock()
	if !f.closing {
		f.closing = true
		f.refuseWaiters()
		f.endLingers()
		f.checkDrained()
	}
	f.unlock()
	var err error
	select {
	case <-f.drained:
	case <-ctx.Done():
		if f.isDrained() {
			break
		}
		err = ctx.Err()
		if !f.giveUp() {
			return err
		}
	}
	f.workers.alive.Wait()
	return err
}

// isDrained reports whether the ferry is closing and no lane is left.
func (f *Ferry[K, I, O]) isDrained() bool {
	select {
	case <-f.drained:
		return true
	default:
		return false
	}
}

// refuseWaiters answers, with ErrClosed, all who wait for a place or for room.
func (f *Ferry[K, I, O]) refuseWaiters() {
	for _, l := range slices.Collect(maps.Values(f.lanes)) {
		for w := range l.waitingForPlace.all {
			l.waitingForPlace.remove(&w.node)
			f.refuseClosed(w)
		}
	}
	for w := range f.waitingForRoom.all {
		f.waitingForRoom.remove(&w.node)
		l := w.lane
		l.places--
		f.refuseClosed(w)
		f.updateStage(l)
	}
}

// refuseClosed answers w, which is in no list any more, with ErrClosed.
func (f *Ferry[K, I, O]) refuseClosed(w *waiter[K, I, O]) {
	w.state = settled
	w.answer(&Error{Key: w.lane.key, Sent: w.part != 0, Err: ErrClosed})
}

// giveUp answers all callers when the context of Close has ended. It waits for the calls that are
// out, for Config.CancelGrace, and reports whether all of them have returned by then.
func (f *Ferry[K, I, O]) giveUp() (drained bool) {
	f.mu.Lock()
	f.givingUp = true
	for _, l := range slices.Collect(maps.Values(f.lanes)) {
		f.dropQueue(l)
		f.updateStage(l)
	}
	var out []*callContext[K, I, O]
	for b := range f.unanswered.all {
		out = append(out, b.context)
	}
	for _, u := range f.detached {
		u.cancel()
	}
	f.unlock()
	for _, c := range out {
		c.end(false)
	}
	var grace <-chan time.Time
	if f.cfg.CancelGrace >= 0 {
		timer := time.NewTimer(f.cfg.CancelGrace)
		defer timer.Stop()
		grace = timer.C
	}
	select {
	case <-f.drained:
		return true
	case <-grace:
	}
	f.mu.Lock()
	defer f.unlock()
	f.gaveUp = true
	for b := range f.unanswered.all {
		f.abandon(b)
	}
	f.retire()
	return false
}

// dropQueue answers, with ErrClosed, all inputs in the queue of l.
func (f *Ferry[K, I, O]) dropQueue(l *lane[K, I, O]) {
	for w := range l.queue.all {
		f.passFlushersOn(w)
		f.release(w)
		f.refuseClosed(w)
	}
}

// checkDrained lets Close return if the ferry is closing and no lane is left. Close asks, because
// the ferry may be idle, and forget does, which may have dropped the last lane just before.
func (f *Ferry[K, I, O]) checkDrained() {
	if !f.closing || len(f.lanes) > 0 || len(f.detached) > 0 {
		return
	}
	if !f.isDrained() {
		close(f.drained)
	}
	f.retire()
}

// retire lets the parked workers leave and stops the timers.
func (f *Ferry[K, I, O]) retire() {
	f.workers.dismiss(len(f.workers.parked))
	f.workers.stop()
	f.linger.stop()
	f.unanswered.stop()
	f.watched.stop()
	f.setbacks.expiry.stop()
}
