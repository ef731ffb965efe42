package fold

import (
	"errors"
	"time"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/base/conflict"
)

// This file keeps the class of a call's last failure from saying that nothing was written, if the store may hold the
// inputs. See projected/DESIGN.md#outcomes.

// noteFailedWrite remembers the class of a write that has failed with err, if it may have happened.
//
// That class is not always ErrUnknown: an outbox trusts no conflict or refusal of a user's table, whose driver may have
// resent the write.
func (e *Error) noteFailedWrite(err error) {
	if failure.IsNotWritten(err) {
		return
	}

	class := conflict.ClassOf(err)
	if e.doubtClass != nil && !errors.Is(e.doubtClass, class) {
		class = conflict.ErrUnknown
	}
	e.doubtClass = class
}

// hasMisleadingClass reports whether the last failure says that nothing was written, although the call has had another
// failure, or has found an input, of which it says nothing.
func (e *Error) hasMisleadingClass() bool {
	if e.doubtClass == nil || !promisesNoWrite(e.Err) {
		return false
	}
	return errors.Is(e.doubtClass, conflict.ErrUnknown) || !errors.Is(e.Err, e.doubtClass)
}

// promisesNoWrite reports whether err matches a class that says that nothing was written.
func promisesNoWrite(err error) bool {
	return errors.Is(err, conflict.Err) || errors.Is(err, conflict.ErrRefused)
}

// reclassifiedError is the last failure of a call, with the class ErrUnknown in place of its own. It matches all else that
// its cause does.
type reclassifiedError struct{ cause error }

func (e *reclassifiedError) Error() string             { return e.cause.Error() }
func (e *reclassifiedError) As(target any) bool        { return errors.As(e.cause, target) }
func (e *reclassifiedError) RetryAfter() time.Duration { return failure.After(e.cause) }

func (e *reclassifiedError) Is(target error) bool {
	if target == conflict.Err || target == conflict.ErrRefused {
		return false
	}
	return target == conflict.ErrUnknown || errors.Is(e.cause, target)
}

// Unwrap skips the errors in which errors.Is would find the former class. Error trackers walk the chain by themselves, and
// still reach the driver's error.
func (e *reclassifiedError) Unwrap() []error { return belowClasses(e.cause) }

// belowClasses returns the outermost errors in the tree of err for which promisesNoWrite is false.
func belowClasses(err error) (causes []error) {
	if err != nil && !promisesNoWrite(err) {
		return []error{err}
	}

	switch e := any(err).(type) {
	case interface{ Unwrap() error }:
		return belowClasses(e.Unwrap())
	case interface{ Unwrap() []error }:
		for _, inner := range e.Unwrap() {
			causes = append(causes, belowClasses(inner)...)
		}
	}
	return causes
}
