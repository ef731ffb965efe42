package backends

import (
	"context"
	"errors"
	"fmt"

	"github.com/goferry/goferry/failure"
)

// The classes of an [Error]. Each error has exactly one, which errors.Is finds.
var (
	// ErrConflict says that the store no longer holds the record that was read, because another
	// write came first. Nothing was written.
	ErrConflict = errors.New("conflict: the record is not the one that was read")
	// ErrRefused says that the store did not do what it was asked, and will not do it later: it was
	// busy or throttled, or nothing was sent. Another attempt may succeed unless the cause is
	// permanent, as [ErrTooLarge], [ErrInvalid] and [ErrUndecodable] are.
	ErrRefused = errors.New("refused")
	// ErrUnknown says that the write may have happened, or may still happen.
	ErrUnknown = errors.New("outcome unknown")
)

// ErrHeldUp is the cause if a log was not trimmed as far as it should be, because a view does not
// show its entries yet. The text of the error has the name of the view.
var ErrHeldUp = errors.New("held up by a view")

// Causes for which an operation is refused for good. Each is a [failure.Permanent], so that it is
// not retried. A store may have others, made by [failure.New].
var (
	// ErrTooLarge says that a key, a body, a view or a row is larger than the store takes.
	ErrTooLarge = failure.New("too large")
	// ErrInvalid says that a value cannot be stored, or would not be read back as it is.
	ErrInvalid = failure.New("invalid")
	// ErrUndecodable says that this build cannot decode what is stored. The build that wrote it
	// can.
	ErrUndecodable = failure.New("the record cannot be decoded")
	// ErrCommitted: an entry of a [Log] is there already, under the identity of another that was to
	// be added. The step has not looked for it.
	ErrCommitted = failure.New("an entry of this identity is committed already")
)

// Error is the error of all stores.
type Error struct {
	// Op is the operation that failed: read, commit, list, project, missing, put, clear, view,
	// rows, delete, lag, refuse, parked, unpark, and of logs entries, move, left, register, progress,
	// discard, drop or trim.
	Op string
	// Key is the key of the operation. It is nil for a listing, unless the listing failed for one
	// key alone.
	Key any
	// Class is [ErrConflict], [ErrRefused] or [ErrUnknown].
	Class error
	// Err is the cause, or nil. Its text holds no bodies and no rows.
	Err error
}

// Error returns a text with the operation, the key, the class and the cause.
func (e *Error) Error() string {
	at := e.Op + failure.Key(e.Key, e.Err)
	if e.Err == nil {
		return fmt.Sprintf("%s: %v", at, e.Class)
	}
	return fmt.Sprintf("%s: %v: %v", at, e.Class, e.Err)
}

// Unwrap returns the class, and the cause if there is one.
func (e *Error) Unwrap() []error {
	if e.Err == nil {
		return []error{e.Class}
	}
	return []error{e.Class, e.Err}
}

// NotWritten reports whether nothing was written, and nothing will be. It implements
// [failure.NotWritten]. It is true unless the class is [ErrUnknown].
func (e *Error) NotWritten() bool { return !errors.Is(e.Class, ErrUnknown) }

// Conflict reports whether another write came first. It implements [failure.Conflict].
func (e *Error) Conflict() bool { return errors.Is(e.Class, ErrConflict) }

// Permanent reports whether the same operation will never succeed, because it was refused for a
// permanent cause. It implements [failure.Permanent].
func (e *Error) Permanent() bool { return errors.Is(e.Class, ErrRefused) && failure.IsPermanent(e.Err) }

// FailedKey returns the key. It implements [failure.Keyed].
func (e *Error) FailedKey() any { return e.Key }

// Ended returns nil while ctx has not ended, and otherwise an [*Error] around the error of ctx. Its
// class is [ErrUnknown], because a write may have been sent before ctx ended. It is for those who
// write a store.
func Ended(ctx context.Context, op string, key any) error {
	if err := ctx.Err(); err != nil {
		return &Error{Op: op, Key: key, Class: ErrUnknown, Err: err}
	}
	return nil
}
