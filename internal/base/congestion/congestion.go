// Package congestion lets a timeout say what the store was waiting for, such as a quota.
//
// A store can [Explain] its own errors. But a caller of a ferry whose deadline passes leaves before the store has
// returned one, so the store also tells the ferry whom to ask: see [Announce].
package congestion

import (
	"context"
	"errors"

	"github.com/goferry/goferry/internal/base/callctx"
)

// Report returns what the calls of a store are waiting for, or nil. It does no I/O and does not block.
type Report func() error

// Error is a timeout with its explanation.
type Error struct {
	// Timeout is or wraps [context.DeadlineExceeded].
	Timeout error
	// Cause only adds its text. Wrapping it could change the class of the error.
	Cause error
}

func (e *Error) Error() string { return e.Timeout.Error() + " (" + e.Cause.Error() + ")" }

// Unwrap returns the timeout.
func (e *Error) Unwrap() error { return e.Timeout }

// Explain adds cause to a timeout. It returns err itself if that is no timeout, or if cause is nil.
func Explain(err, cause error) error {
	if cause == nil || !errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	return &Error{Timeout: err, Cause: cause}
}

// CauseOf returns the cause that [Explain] has added to err, or nil.
func CauseOf(err error) error {
	if explained, ok := errors.AsType[*Error](err); ok {
		return explained.Cause
	}
	return nil
}

// Listener is the call of a ferry.
type Listener interface {
	// WaitsFor makes report explain the timeouts of those who wait for the call, until done is called.
	WaitsFor(report Report) (done func())
}

// Announce passes report to the [Listener] whose context is ctx, if there is one.
func Announce(ctx context.Context, report Report) (done func()) {
	if call, ok := ctx.Value(callctx.CallProgressKey{}).(Listener); ok {
		return call.WaitsFor(report)
	}
	return func() {}
}
