package relay

import (
	"sync"
	"sync/atomic"
	"time"
)

// finishTime is the age up to which a closing service waits for a call. An older one is taken to hang.
const finishTime = 2 * time.Second

// Calls tracks the running handler calls and checkpoint writes of a service's subscriptions, so that Close can let them
// finish. If it cancelled one, the next process would repeat an entry whose handler may have had its effect.
//
// It is safe for concurrent use, and the zero value is ready. A nil Calls tracks nothing, and never stops.
type Calls struct {
	stopped atomic.Bool

	mu      sync.Mutex
	running map[time.Time]int // guarded by mu; how many calls began at each time
}

// Begin counts a call as running until its result is passed to End. Call it before Stopped, so that Close cannot miss
// a call that Stopped lets pass.
func (c *Calls) Begin() (began time.Time) {
	if c == nil {
		return began
	}
	began = time.Now()

	c.mu.Lock()
	defer c.mu.Unlock()

	if c.running == nil {
		c.running = map[time.Time]int{}
	}
	c.running[began]++
	return began
}

// End stops counting a call.
func (c *Calls) End(began time.Time) {
	if c == nil {
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	c.running[began]--
	if c.running[began] == 0 {
		delete(c.running, began)
	}
}

// Stop says that no further visit or handler call may begin. c must not be nil.
func (c *Calls) Stop() { c.stopped.Store(true) }

// Stopped reports whether Stop was called.
func (c *Calls) Stopped() bool { return c != nil && c.stopped.Load() }

// Busy reports whether a call is running that is worth waiting for. c must not be nil.
func (c *Calls) Busy() bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	for began := range c.running {
		if time.Since(began) < finishTime {
			return true
		}
	}
	return false
}
