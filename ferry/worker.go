package ferry

import (
	"slices"
	"sync"
	"time"
)

// Workers are the goroutines that make the calls. They serve all lanes in turn, so that a lane
// costs no goroutine. A worker takes the lane whose turn it is, makes its call, gives the slot
// back, and takes the next lane. When there is none it parks, and leaves if nobody needs
// it for a while.
//
// At most one worker is on its way at a time. If there is more to do than it can take it wakes the
// next one itself. So quick calls need few goroutines, and slow ones still fill all slots. lane.go
// says why no lane is left waiting.

// worker is the state of one such goroutine.
type worker[K comparable, I, O any] struct {
	wake  chan struct{}   // a message: look for work; closed: leave
	batch *batch[K, I, O] // its call, nil if it has none
	spare *batch[K, I, O] // empty, for the next call: it is allocated before the lock is taken
}

// work is what the goroutine of a worker runs. done is a batch that it has to finish first, or nil.
func (f *Ferry[K, I, O]) work(done *batch[K, I, O]) {
	me := &worker[K, I, O]{wake: make(chan struct{}, 1), batch: done}
	defer func() {
		if me.batch != nil {
			go f.work(me.batch) // The call has ended this goroutine with runtime.Goexit. A new one finishes its batch.
		} else {
			f.workers.alive.Done()
		}
	}()
	for f.next(me) {
		if me.batch != nil {
			me.batch.run()
		} else if _, stay := <-me.wake; !stay {
			return
		}
	}
}

// next finishes the batch of me, if it has one, and takes the first lane in the queue for its next
// one. If there is no lane or no slot it parks me. It returns false if me should leave.
func (f *Ferry[K, I, O]) next(me *worker[K, I, O]) (stay bool) {
	if me.spare == nil {
		me.spare = f.newBatch()
	}
	now := f.clock.now()
	var waiters list[*waiter[K, I, O]]
	done := me.batch
	f.mu.Lock()
	if done == nil {
		f.workers.waking = false
	} else {
		f.lastReturn = now
		waiters = f.finish(done)
	}
	f.slotQueue.now = now
	f.resumePaused()
	me.batch, stay = nil, true
	switch {
	case f.slotQueue.len > 0 && f.slotsTaken < f.cfg.MaxInFlight:
		me.batch, me.spare = me.spare, nil
		f.fill(me.batch, f.slotQueue.take(), now)
	case f.closing && (f.gaveUp || len(f.lanes) == 0):
		stay = false
	default:
		f.workers.park(me.wake)
	}
	f.unlock()
	if done != nil {
		done.answer(waiters, done.err, done.unknown)
		f.recycleBatch(done)
	}
	return stay
}

// unlock gives up f.mu, and wakes or starts a worker if a lane is ready, a slot is free and no
// worker is on its way. So whoever changes lanes or slots need not think of it. The worker is woken
// last: it wants the lock.
func (f *Ferry[K, I, O]) unlock() {
	f.resumePaused()
	needed := f.slotQueue.len > 0 && f.slotsTaken < f.cfg.MaxInFlight && !f.workers.waking
	var parked chan struct{}
	if needed {
		f.workers.waking = true
		if parked = f.workers.unpark(); parked == nil {
			f.workers.alive.Add(1)
		}
	}
	f.mu.Unlock()
	switch {
	case parked != nil:
		parked <- struct{}{}
	case needed:
		go f.work(nil)
	}
}

// workers are the parked goroutines of a ferry. They are a stack, so that those at the bottom are
// not needed. Every idleFor, as many leave as have been parked all that time.
type workers struct {
	mu       *lock           // the ferry's; guards all but alive
	parked   []chan struct{} // worker.wake of each, the one parked last at the end
	waking   bool            // one is on its way to next
	unneeded int             // the fewest that were parked since the timer was armed
	timer    *time.Timer
	armed    bool
	alive    sync.WaitGroup
}

const idleFor = 100 * time.Millisecond

// park puts a worker on the stack, by its channel.
func (ws *workers) park(me chan struct{}) {
	ws.parked = append(ws.parked, me)
	if !ws.armed {
		ws.arm()
	}
}

// unpark takes the worker that was parked last from the stack. It returns nil if there is none.
func (ws *workers) unpark() chan struct{} {
	last := len(ws.parked) - 1
	if last < 0 {
		return nil
	}
	me := ws.parked[last]
	ws.parked[last] = nil
	ws.parked = ws.parked[:last]
	ws.unneeded = min(ws.unneeded, last)
	return me
}

func (ws *workers) arm() {
	ws.armed, ws.unneeded = true, len(ws.parked)
	if ws.timer == nil {
		ws.timer = time.AfterFunc(idleFor, ws.fire)
	} else {
		ws.timer.Reset(idleFor)
	}
}

// fire lets those leave that were not needed since the timer was armed.
func (ws *workers) fire() {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	ws.dismiss(ws.unneeded)
	ws.armed = false
	if len(ws.parked) > 0 {
		ws.arm()
	}
}

// dismiss lets n workers leave, those that have been parked for longest.
func (ws *workers) dismiss(n int) {
	for _, me := range ws.parked[:n] {
		close(me)
	}
	ws.parked = slices.Delete(ws.parked, 0, n)
	ws.unneeded = min(ws.unneeded, len(ws.parked))
}

// stop stops the timer. It is called when no worker is parked.
func (ws *workers) stop() {
	if ws.timer != nil {
		ws.timer.Stop()
	}
}
