package ferry

// A call that failed may say that it wrote nothing, and that it may succeed with fewer inputs: see
// [failure.Divisible]. Then its inputs are sent again in parts, each a batch of its own, until an
// input that cannot be stored fails alone. The parts go to the front of the queue of their lane, so
// the order of the inputs stays as it was. Each call that fails makes two or three parts. So n
// inputs take at most 2n-1 calls, and one bad input among them about twice the logarithm of n.

// putBack puts the inputs of b back into the queue of their lane, and gives each the number of its
// part. An input whose caller has left is dropped.
func (f *Ferry[K, I, O]) putBack(b *batch[K, I, O]) {
	l, waiters, flushers := b.lane, f.takeWaiters(b), b.flushers
	if waiters.len == 0 {
		return // abandon has answered them.
	}
	first := f.parts + 1 // Numbers are never used twice, so that parts of different batches are not mixed.
	f.parts += 3
	for i := waiters.len - 1; i >= 0; i-- {
		w := waiters.tail.value
		waiters.remove(&w.node)
		if w.gone && !f.finishesInOrder() {
			laneFlushed(w.flushers)
			continue
		}
		if w.gone {
			flushers = append(flushers, w.flushers...)
			continue
		}
		w.lane = l // In a keyless ferry it was a stand-in.
		w.state, w.part = queued, first+b.partOf(i)
		w.flushers = append(w.flushers, flushers...) // With those of inputs behind it that were dropped.
		flushers = nil
		l.flushing += len(w.flushers)
		l.queue.pushFront(&w.node)
		l.weight += w.weight
		l.places++
		f.queuedInputs++
		f.queuedWeight += w.weight
	}
	laneFlushed(flushers)
	switch {
	case f.givingUp:
		f.dropQueue(l)
	case f.isFull():
		f.endLingers()
	}
}

// partOf returns the part, from 0, that the i-th input is in. If the error tells which input is at
// fault, there are the inputs before it, that input, and those behind it. Otherwise there are two
// halves.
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
