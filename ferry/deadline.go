package ferry

import (
	"fmt"
	"time"
)

// A store's error says only that a context has ended, and a caller whose own deadline is far away cannot tell which. So the
// error of a call that has run out of time names the settings that have limited it.

// deadlineError adds those settings to the text of an error. It leaves the error's class alone.
type deadlineError struct {
	error
	timeout time.Duration // Config.BatchTimeout
	reserve time.Duration // What a pipeline has kept of that for its view, or zero.
}

func (e *deadlineError) Unwrap() error { return e.error }

func (e *deadlineError) Error() string {
	if e.reserve == 0 {
		return fmt.Sprintf("%v (the lanes' BatchTimeout of %v has passed)", e.error, e.timeout)
	}
	return fmt.Sprintf("%v (the commit had the lanes' BatchTimeout of %v, less the pipeline's Reserve of %v)",
		e.error, e.timeout, e.reserve.Round(time.Millisecond))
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

// withSettings returns err, with which the call has just failed, as a [deadlineError] if the call has run out of time.
// It asks the clock and not err, because a process that is killed at the deadline, for example, reports only a signal.
func (c *callContext[K, I, O]) withSettings(err error) error {
	c.mu.Lock()
	reserve := c.reserve
	c.mu.Unlock()

	deadline, ok := c.Deadline()
	if !ok || time.Now().Before(deadline.Add(-reserve)) {
		return err
	}
	return &deadlineError{error: err, timeout: c.ferry.cfg.BatchTimeout, reserve: reserve}
}
