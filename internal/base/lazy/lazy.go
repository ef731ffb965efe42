// Package lazy provides contexts whose deadline needs no timer or channel until Done is called. A command passes
// through several layers that each set a deadline, and a timer and a channel for each would cost more than the
// rest of its work.
package lazy

import (
	"context"
	"errors"
	"sync"
	"time"
)

// Context is a context with a deadline. Make one with [WithDeadline]. Until Done is called it has no timer
// and is not registered with its parent; from then on it delegates to a context of the standard library.
// Once Err has returned an error, it always returns that error.
type Context struct {
	parent   context.Context
	deadline time.Time

	mu       sync.Mutex         // guards the fields below
	standard context.Context    // nil until Done is called
	cancel   context.CancelFunc // ends standard
	ended    error              // what Err returns from now on
}

// WithDeadline is like [context.WithDeadline], but starts no timer. Call [Context.Cancel] when the work is done.
func WithDeadline(parent context.Context, deadline time.Time) *Context {
	if earlier, ok := parent.Deadline(); ok && earlier.Before(deadline) {
		deadline = earlier
	}
	return &Context{parent: parent, deadline: deadline}
}

// Cancel ends c.
func (c *Context) Cancel() {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.standard != nil {
		c.cancel()
	} else if c.ended == nil {
		c.ended = context.Canceled
	}
}

// Deadline implements [context.Context].
func (c *Context) Deadline() (time.Time, bool) { return c.deadline, true }

// Done implements [context.Context].
func (c *Context) Done() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()

	switch {
	case c.standard != nil:
		// Done has been called before.
	case errors.Is(c.ended, context.Canceled):
		c.standard, c.cancel = context.WithCancel(c.parent)
		c.cancel()
	default:
		c.standard, c.cancel = context.WithDeadline(c.parent, c.deadline)
	}
	return c.standard.Done()
}

// Err implements [context.Context].
func (c *Context) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()

	switch {
	case c.ended != nil:
		// The first error is final.
	case c.standard != nil:
		c.ended = c.standard.Err()
	case time.Until(c.deadline) <= 0:
		c.ended = context.DeadlineExceeded
	default:
		c.ended = c.parent.Err()
	}
	return c.ended
}

// Value implements [context.Context].
func (c *Context) Value(key any) any {
	c.mu.Lock()
	standard := c.standard
	c.mu.Unlock()

	if standard != nil {
		// Package context finds its own cancellable context through Value. A derived context can then register
		// with it, and needs no goroutine to watch Done.
		return standard.Value(key)
	}
	return c.parent.Value(key)
}

// PatientKey is a context key. A context has a value for it if nothing has called its Done yet, and if only a
// shutdown can cancel it before its deadline.
type PatientKey struct{}

// Patient reports whether a caller may block for the duration wait without watching ctx, and so need not call its Done.
func Patient(ctx context.Context, wait time.Duration) bool {
	deadline, ok := ctx.Deadline()
	return ok && time.Until(deadline) > wait && ctx.Value(PatientKey{}) != nil
}
