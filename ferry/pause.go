package ferry

import (
	"context"
)

// A call that waits for its next try needs no slot meanwhile. It gives its slot to the next lane
// that is ready: see [schedule.Pause]. When it wants to go on its lane joins Ferry.slotQueue,
// although that is busy, and takes its turn among those that are ready.

// slotState says what has become of the slot of a call.
type slotState int

const (
	noSlot          slotState = iota // the call has returned, or goes on without one because its context has ended
	holdsSlot                        // it counts towards Config.MaxInFlight
	lentSlot                         // others may have it, because the call pauses
	awaitsSlot                       // the pause is over, and the lane is in Ferry.slotQueue
	stalledCommit                    // it has given up its slot permanently: see stall.go
	stalledFollowUp                  // the same, while it waited for its follow-up
)

// Yield implements [schedule.Slot]. If several goroutines of a call pause, the first gives the slot
// away.
func (c *callContext[K, I, O]) Yield() error {
	f := c.ferry
	f.mu.Lock()
	defer f.unlock()
	if c.slot != holdsSlot {
		return nil
	}
	if f.pausing.len >= f.cfg.MaxPausing {
		return ErrCrowded
	}
	c.slot = lentSlot
	c.pause.value, c.pause.since = c, f.clock.now()
	f.pausing.pushBack(&c.pause)
	f.slotsTaken--
	return nil
}

// Take implements [schedule.Slot]. If several goroutines of a call have paused, the first to go on
// asks for the slot, and the others wait for it too.
func (c *callContext[K, I, O]) Take(ctx context.Context) {
	f, ended := c.ferry, ctx.Err() != nil // Before the lock is taken, because ctx may be code of the user.
	f.mu.Lock()
	switch {
	case c.slot != lentSlot:
	case ended:
		f.freeSlot(c)
	default:
		f.pausing.remove(&c.pause)
		c.slot, c.turn = awaitsSlot, make(chan struct{})
		f.slotQueue.join(c.lane)
	}
	turn, waits := c.turn, c.slot == awaitsSlot
	f.unlock()
	if !waits {
		return
	}
	select {
	case <-turn:
	case <-ctx.Done():
		f.mu.Lock()
		if c.slot == awaitsSlot {
			f.freeSlot(c)
		}
		f.unlock()
	}
}

// resumePaused gives free slots to the calls that want to go on and whose turn it is.
func (f *Ferry[K, I, O]) resumePaused() {
	if f.callsOut.len == f.slotsTaken { // Every call has a slot, as is usual.
		return
	}
	for f.slotQueue.len > 0 && f.slotsTaken < f.cfg.MaxInFlight && f.slotQueue.next().stage == busy {
		c := f.slotQueue.take().batch.context
		c.slot = holdsSlot
		f.slotsTaken++
		close(c.turn)
	}
}

// freeSlot takes from c its slot, or what it has instead: its pause, or its turn in the queue.
func (f *Ferry[K, I, O]) freeSlot(c *callContext[K, I, O]) {
	switch c.slot {
	case holdsSlot:
		f.slotsTaken--
	case lentSlot:
		f.pausing.remove(&c.pause)
	case awaitsSlot:
		f.slotQueue.leave(c.lane)
		close(c.turn)
	case stalledCommit:
		f.stalledCommits--
	case stalledFollowUp:
		f.stalledFollowUps--
	}
	c.slot = noSlot
}
