package ferry

import (
	"context"
	"maps"
	"slices"
)

// flusher is one call of Flush or FlushKey. It waits for some inputs until each is answered or
// taken back. Because a lane answers its inputs in their order, it is enough to watch the last of
// them in each lane: the flusher is attached to that input, or to its batch if that was in flight
// already. In a keyless or ranked ferry any input may be the last to finish, so the flusher is attached to
// each of them, and counts each as a lane.
type flusher struct {
	lanesLeft int           // the lanes that still have some of these inputs
	done      chan struct{} // closed when no lane has
}

// Flush ends every linger and blocks until all previously accepted inputs have their results or
// were withdrawn. It does not wait for later inputs, unless they are sent first because of their rank. It
// returns the error of ctx if ctx ends first. Inside a call of the same ferry, where it would deadlock, it
// returns [ErrReentrant] at once.
func (f *Ferry[K, I, O]) Flush(ctx context.Context) error {
	if ctx.Value(f) != nil {
		return ErrReentrant
	}
	f.mu.Lock()
	f.endLingers() // Here, so that the lanes get their turns in the order of their lingers, not of the map.
	fl := f.startFlush(slices.Collect(maps.Values(f.lanes))...)
	f.unlock()
	return fl.wait(ctx)
}

// FlushKey is [Ferry.Flush] for the inputs of one key. It returns [ErrKey] for a key that no input
// can have.
func (f *Ferry[K, I, O]) FlushKey(ctx context.Context, key K) error {
	if ctx.Value(f) != nil {
		return ErrReentrant
	}
	if f.checkHash && !hashable(key) || key != key {
		return ErrKey
	}
	var lanes []*lane[K, I, O]
	f.mu.Lock()
	if l := f.lanes[key]; l != nil {
		lanes = append(lanes, l)
	}
	fl := f.startFlush(lanes...)
	f.unlock()
	return fl.wait(ctx)
}

// startFlush attaches a new flusher to the last accepted input of each lane.
func (f *Ferry[K, I, O]) startFlush(lanes ...*lane[K, I, O]) *flusher {
	fl := &flusher{lanesLeft: 1, done: make(chan struct{})} // 1 for this function, which is not done yet.
	for _, l := range lanes {
		if !f.finishesInOrder() {
			f.watchEachInputLocked(l, fl)
		} else if l.queue.len > 0 {
			last := l.queue.tail.value
			last.flushers = append(last.flushers, fl)
			l.flushing++
			fl.lanesLeft++
			f.updateStage(l)
		} else if l.stage == busy && l.batch.waiters.len > 0 {
			l.batch.flushers = append(l.batch.flushers, fl)
			fl.lanesLeft++
		}
	}
	laneFlushed([]*flusher{fl})
	return fl
}

// watchEachInputLocked attaches fl to every input of l that is queued or in flight.
func (f *Ferry[K, I, O]) watchEachInputLocked(l *lane[K, I, O], fl *flusher) {
	watch := func(waiters *list[*waiter[K, I, O]]) {
		for w := range waiters.all {
			w.flushers = append(w.flushers, fl)
			fl.lanesLeft++
		}
	}

	if f.keyless {
		for b := range f.callsOut.all {
			watch(&b.waiters)
		}
	} else if l.stage == busy {
		watch(&l.batch.waiters)
	}

	if l.queue.len > 0 {
		watch(&l.queue)
		l.flushing += l.queue.len
		f.updateStage(l)
	}
}

// wait blocks until fl is done or ctx ends. If both are true, it is done.
func (fl *flusher) wait(ctx context.Context) error {
	select {
	case <-fl.done:
		return nil
	case <-ctx.Done():
	}
	select {
	case <-fl.done:
		return nil
	default:
		return ctx.Err()
	}
}

// laneFlushed tells flushers that one of their lanes has none of their inputs left.
func laneFlushed(flushers []*flusher) {
	for _, fl := range flushers {
		if fl.lanesLeft--; fl.lanesLeft == 0 {
			close(fl.done)
		}
	}
}

// passFlushersOn attaches the flushers of w, which leaves the queue unsent, to the input before it,
// which they wait for as well. That is the one before it in the queue, or else the batch in flight.
func (f *Ferry[K, I, O]) passFlushersOn(w *waiter[K, I, O]) {
	l, flushers := w.lane, w.flushers
	w.flushers = nil
	if !f.finishesInOrder() { // The other inputs have their own.
		l.flushing -= len(flushers)
		laneFlushed(flushers)
		return
	}
	if before := w.node.prev; before != nil {
		before.value.flushers = append(before.value.flushers, flushers...)
		return
	}
	l.flushing -= len(flushers)
	if l.stage == busy && l.batch.waiters.len > 0 {
		l.batch.flushers = append(l.batch.flushers, flushers...)
	} else {
		laneFlushed(flushers)
	}
}
