package ferry

import (
	"errors"

	"github.com/goferry/goferry/failure"
)

// interruptedError is the error of a call whose context had ended. It matches the context's error, which the errors of some
// clients do not, such as a status of gRPC. Observers could otherwise not tell a cancellation from an outage.
type interruptedError struct {
	error
	ctxErr error
}

func (e *interruptedError) Unwrap() error        { return e.error }
func (e *interruptedError) Is(target error) bool { return target == e.ctxErr }

// interruption returns err as an interruptedError. It returns nil if the context has not ended, if err says so itself, or if err
// may have another cause: a permanent error has, and an InputErrors may be from long before.
func interruption(err, ctxErr error) error {
	if ctxErr == nil || errors.Is(err, ctxErr) {
		return nil
	}

	_, perInput := asInputErrors(err)
	if perInput || failure.IsPermanent(err) {
		return nil
	}
	return &interruptedError{err, ctxErr}
}
