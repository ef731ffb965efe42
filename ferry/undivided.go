package ferry

import (
	"errors"
	"log/slog"

	"github.com/goferry/goferry/failure"
)

// mayRefuseOnlySome reports whether err, the error of a [Keyless] call, is a permanent refusal that leaves open whether it
// is true of the whole batch. A store's error speaks of one request, and the call may have made others before it.
func mayRefuseOnlySome(err error) bool {
	if !failure.IsPermanent(err) || !failure.IsNotWritten(err) {
		return false
	}
	if errors.Is(err, ErrClosed) || errors.Is(err, ErrReentrant) {
		return false // Another ferry would refuse every input, and every retry.
	}
	if _, divisible := failure.Divide(err); divisible {
		return false
	}

	for ; err != nil; err = errors.Unwrap(err) {
		switch any(err).(type) {
		case *Error:
			return true // What it wraps speaks only of the other ferry's batch.
		case failure.Divisible:
			return false
		}
	}
	return true
}

// undividedError takes the place of such a refusal in a batch of several inputs. Any of them may be good, and may have
// been written.
//
// It has no method Unwrap. A caller that found the refusal with errors.Is or errors.As, as an outbox and package durable
// do, would conclude that its own input is bad, and was not written.
type undividedError struct{ refusal error }

func (e *undividedError) Error() string {
	return e.refusal.Error() + " (the batch was not split: let the function of Keyless return a failure.Divisible " +
		"if it has written nothing, and otherwise ferry.InputErrors)"
}

func (e *undividedError) NotWritten() bool { return false }
func (e *undividedError) Permanent() bool  { return false }

// LogValue keeps out of a log what the refusal's own LogValue would.
func (e *undividedError) LogValue() slog.Value {
	if valuer, ok := itself[slog.LogValuer](e.refusal); ok {
		return valuer.LogValue()
	}
	return slog.StringValue(e.Error())
}
