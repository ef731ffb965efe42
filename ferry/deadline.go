package ferry

import (
	"fmt"
	"time"
)

// A store's error says only that a context has ended, and a caller whose own deadline is far away cannot tell which. So the
// [Error] of a call that has run out of time names the settings that have limited it, and so does the log. The call's own
// error is not wrapped for that, because programs compare Error.Err, and assert its type.

// timeLimit has the settings by which a call has run out of time. It is zero if the call has not.
type timeLimit struct {
	timeout time.Duration // Config.BatchTimeout
	reserve time.Duration // What a pipeline has kept of that for its view, or zero.
}

// explain returns err with the settings added to its text, or err itself if l is zero.
func (l timeLimit) explain(err error) error {
	switch {
	case l.timeout == 0:
		return err
	case l.reserve == 0:
		return fmt.Errorf("%w (the lanes' BatchTimeout of %v has passed)", err, l.timeout)
	}
	return fmt.Errorf("%w (the commit had the lanes' BatchTimeout of %v, less the pipeline's Reserve of %v)",
		err, l.timeout, l.reserve.Round(time.Millisecond))
}

// CommitTimedOut implements [callctx.CallProgress].
func (c *callContext[K, I, O]) CommitTimedOut(deadline time.Time, reserve time.Duration) {
	own, ok := c.Deadline()
	if !ok || !own.Equal(deadline) {
		return // The batch function has set an earlier deadline.
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	c.reserve = reserve
}

// reachedLimit returns the limit that the call has reached by now, if any. It asks the clock and not the call's error, because
// a process that is killed at the deadline, for example, reports only a signal.
func (c *callContext[K, I, O]) reachedLimit() timeLimit {
	c.mu.Lock()
	reserve := c.reserve
	c.mu.Unlock()

	deadline, ok := c.Deadline()
	if !ok || time.Now().Before(deadline.Add(-reserve)) {
		return timeLimit{}
	}
	return timeLimit{timeout: c.ferry.cfg.BatchTimeout, reserve: reserve}
}
