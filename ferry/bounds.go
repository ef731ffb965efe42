package ferry

// arrive queues the input of w, or lets it wait for room, or returns why it is refused. It refuses
// the keys in full.
func (f *Ferry[K, I, O]) arrive(w *waiter[K, I, O], key K, full map[K]Bound) error {
	if f.closing {
		return ErrClosed
	}
	if bound, refused := full[key]; refused {
		return f.refuse(bound)
	}
	l := f.laneOf(key)
	w.lane = l
	err := f.takePlace(w)
	w.impatient = err == nil && w.state == waiting && f.cfg.Overflow > 0
	f.updateStage(l)
	return err
}

// takePlace asks for a place of the key first, so that those who wait for one hold nothing that
// other keys could use.
func (f *Ferry[K, I, O]) takePlace(w *waiter[K, I, O]) error {
	if w.lane.waitingForPlace.len > 0 || w.lane.places >= f.cfg.MaxQueuedPerKey {
		return f.overflow(w, &w.lane.waitingForPlace)
	}
	return f.takeRoom(w)
}

// takeRoom asks for room in the ferry. w has been granted a place of its key, which it keeps while
// it waits.
func (f *Ferry[K, I, O]) takeRoom(w *waiter[K, I, O]) error {
	if !f.hasRoom(w) || f.waitingForRoom.len > 0 && !f.mayPass(w) {
		f.endLingers() // What lingers holds the room that is missing.
		if err := f.overflow(w, &f.waitingForRoom); err != nil {
			return err
		}
		w.lane.places++
		return nil
	}
	w.lane.places++
	f.accept(w)
	return nil
}

// hasRoom reports whether the ferry has room for w. Differences are compared, because a sum could
// overflow.
func (f *Ferry[K, I, O]) hasRoom(w *waiter[K, I, O]) bool {
	return f.hasNumber(w) && f.hasWeight(w)
}

// hasNumber reports whether one more input of the key of w may be queued. What is kept of MaxQueued
// is for keys that have less in the queue than is left of it. So however many keys are flooded,
// they leave as much as each of them holds. Stalled keys get none of it, because many of them with
// small backlogs would use it up.
func (f *Ferry[K, I, O]) hasNumber(w *waiter[K, I, O]) bool {
	left := f.cfg.MaxQueued - f.queuedInputs
	return left > f.kept || w.lane.queue.len < left && !w.lane.isStalled()
}

func (f *Ferry[K, I, O]) hasWeight(w *waiter[K, I, O]) bool {
	return w.weight <= f.cfg.MaxQueuedWeight-f.queuedWeight
}

// mayPass reports whether w, which has room, need not wait behind those that have none. It must not
// pass one of its own key, nor take the weight that the first of them waits for. Nobody waits for
// ever: the keys that hold much send it, and then hold little.
func (f *Ferry[K, I, O]) mayPass(w *waiter[K, I, O]) bool {
	return w.lane.places == w.lane.queue.len && f.hasWeight(f.waitingForRoom.head.value)
}

// isFull reports whether a bound of the whole ferry is reached, at least for keys that hold much.
// Somebody who waits for room counts, because a heavy input may wait while there would be room for
// a light one.
func (f *Ferry[K, I, O]) isFull() bool {
	return f.waitingForRoom.len > 0 || f.cfg.MaxQueued-f.queuedInputs <= f.kept || f.queuedWeight >= f.cfg.MaxQueuedWeight
}

// overflow lets w wait at the end of list, or refuses it if Config.Overflow says so.
func (f *Ferry[K, I, O]) overflow(w *waiter[K, I, O], list *list[*waiter[K, I, O]]) error {
	w.state, w.waitsIn = waiting, list
	if f.cfg.Overflow == Reject {
		return f.refuse(f.boundOf(w))
	}
	list.pushBack(&w.node)
	return nil
}

// boundOf returns the bound that has no room for w, or for the first of those that w waits behind.
func (f *Ferry[K, I, O]) boundOf(w *waiter[K, I, O]) Bound {
	if w.waitsIn != &f.waitingForRoom {
		return MaxQueuedPerKey
	}
	if f.waitingForRoom.len > 0 {
		w = f.waitingForRoom.head.value
	}
	if f.hasNumber(w) {
		return MaxQueuedWeight
	}
	return MaxQueued
}

// refuse counts an input that b has no room for, and returns its error.
func (f *Ferry[K, I, O]) refuse(b Bound) error {
	f.refused[b]++
	return &BoundError{Bound: b}
}

// accept queues w, for which there is a place and room.
func (f *Ferry[K, I, O]) accept(w *waiter[K, I, O]) {
	l := w.lane
	w.state = queued
	l.queue.pushBack(&w.node)
	if f.rank != nil {
		l.byRank.add(w)
	}
	if l.queue.len > 1 {
		f.slotQueue.stay(l)
	}
	l.weight += w.weight
	f.queuedInputs++
	f.queuedWeight += w.weight
	if f.isFull() {
		f.endLingers() // Those of other lanes first: they began before l, if l was empty.
	}
	f.updateStage(l)
}

// release takes w out of the queue of its lane, and gives back its place and its room.
func (f *Ferry[K, I, O]) release(w *waiter[K, I, O]) {
	l := w.lane
	l.queue.remove(&w.node)
	l.byRank.remove(w)
	l.weight -= w.weight
	l.places--
	f.queuedInputs--
	f.queuedWeight -= w.weight
}

// admit lets in those who wait for what has been given back: first those who wait for room, then
// those who wait for a place of l. Each list is served in its order: a heavy input at its head is
// not overtaken by light ones, or it might wait for ever.
func (f *Ferry[K, I, O]) admit(l *lane[K, I, O]) {
	for f.waitingForRoom.len > 0 && f.hasRoom(f.waitingForRoom.head.value) {
		f.accept(f.waitingForRoom.popFront())
	}
	for l.waitingForPlace.len > 0 && l.places < f.cfg.MaxQueuedPerKey {
		// This cannot fail: somebody waits, so Config.Overflow is not Reject.
		_ = f.takeRoom(l.waitingForPlace.popFront())
	}
}

// withdraw takes back w, which is queued, for its caller.
func (f *Ferry[K, I, O]) withdraw(w *waiter[K, I, O]) {
	l := w.lane
	f.passFlushersOn(w)
	f.release(w)
	f.admit(l)
	f.updateStage(l)
}

// stopWaiting takes w out of the list that it waits in. This may let in those behind it: they may
// be lighter than it is.
func (f *Ferry[K, I, O]) stopWaiting(w *waiter[K, I, O]) {
	l := w.lane
	w.waitsIn.remove(&w.node)
	if w.waitsIn == &f.waitingForRoom {
		l.places--
	}
	f.admit(l)
	f.updateStage(l)
}
