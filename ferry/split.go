package ferry

// The error of the batch function may say that nothing was written, and that a smaller batch may succeed: see
// [failure.Divisible]. The inputs are then retried in parts, each a batch of its own, until an input that cannot be
// stored fails alone. The parts go to the front of their lane's queue, which preserves the order of the inputs. Each
// failed batch is split into two or three parts. So n inputs take at most 2n-1 calls of the batch function, and about
// 2 log n if only one of them is bad.

// maxParts is the most parts into which one batch is split.
const maxParts = 3

// requeuePartsLocked puts the inputs of b back at the front of their lane's queue, each with the number of
// its part. It drops the inputs whose callers have stopped waiting.
func (f *Ferry[K, I, O]) requeuePartsLocked(b *batch[K, I, O]) {
	l := b.lane
	waiters := f.takeWaitersLocked(b)
	if waiters.len == 0 {
		return // The batch took too long, and answerOverdueLocked has answered its callers.
	}

	// Part numbers are never reused, so that parts of different batches are not combined.
	firstPart := f.lastPart + 1
	f.lastPart += maxParts

	// The loop goes backwards. A flusher that is attached to the batch or to a dropped input must still wait for the
	// inputs ahead of it. So it is kept in carried until the loop next requeues an input, and attached to that one,
	// which is the last input that the flusher has to wait for.
	carried := b.flushers
	for i := waiters.len - 1; i >= 0; i-- {
		w := waiters.tail.value
		waiters.remove(&w.node)

		switch {
		case w.callerGone && !f.finishesInOrder():
			notifyFlushersLocked(w.flushers) // These flushers are also attached to each of the other inputs.
		case w.callerGone:
			carried = append(carried, w.flushers...)
		default:
			w.part = firstPart + b.partOf(i)
			w.flushers = append(w.flushers, carried...)
			carried = nil
			f.requeueLocked(w, l)
		}
	}
	notifyFlushersLocked(carried)

	switch {
	case f.aborting:
		f.failQueuedLocked(l)
	case f.isFullLocked():
		f.endLingersLocked()
	}
}

// requeueLocked puts w at the front of the queue of l. It may exceed the queue limits, because an accepted
// input is never rejected for capacity.
func (f *Ferry[K, I, O]) requeueLocked(w *waiter[K, I, O], l *lane[K, I, O]) {
	w.lane = l // In a keyless ferry, w.lane was the batch's own lane: see reopenLocked.
	w.state = queued
	l.flusherCount += len(w.flushers)
	l.queue.pushFront(&w.node)

	l.weight += w.weight
	l.keyCapacityUsed++
	f.queuedInputs++
	f.queuedWeight += w.weight
}

// partOf returns the part of the i-th input, counted from 0. If the error names the input at fault, the parts
// are the inputs before it, that input, and the inputs after it. Otherwise they are two halves.
func (b *batch[K, I, O]) partOf(i int) uint64 {
	switch {
	case b.culprit < 0 || b.culprit >= len(b.inputs):
		return uint64(i * 2 / len(b.inputs))
	case i < b.culprit:
		return 0
	case i == b.culprit:
		return 1
	}
	return 2
}
