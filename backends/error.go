package backends

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/base/badinput"
	"github.com/goferry/goferry/internal/base/conflict"
)

// The classes of an [Error]. Each error has exactly one, which errors.Is finds.
var (
	// ErrConflict means that a concurrent write changed the record after it was read. Nothing was
	// written.
	ErrConflict = conflict.Err
	// ErrRefused is a definite failure: the operation did not happen and will not happen later, for
	// example because the store was busy or throttled, or nothing was sent. A retry may succeed
	// unless the cause is permanent, as [ErrTooLarge], [ErrInvalid] and [ErrUndecodable] are.
	ErrRefused = conflict.ErrRefused
	// ErrUnknown means that the write may have happened, or may still happen.
	ErrUnknown = conflict.ErrUnknown
)

// ErrHeldUp is the cause if a trim stopped early at an entry that a view has not projected yet. The
// error's text names the view.
var ErrHeldUp = errors.New("held up by a view")

// Permanent causes of a failure. Each is a [failure.Permanent] and is not retried. A store may
// define others with [failure.New].
var (
	// ErrTooLarge means that a key, body, view or row exceeds the store's size limit.
	ErrTooLarge = badinput.New("too large")
	// ErrInvalid means that a value cannot be stored, or would not be read back unchanged.
	ErrInvalid = badinput.New("invalid")
	// ErrUndecodable means that this build cannot decode what another build has stored.
	ErrUndecodable = failure.New("the record cannot be decoded")
	// ErrCommitted means that a commit appends an ID that the [Log] already holds, because the step
	// did not check for duplicates.
	ErrCommitted = failure.New("an entry with this ID is already committed")
)

// Error is the error of all stores.
type Error struct {
	// Op is the operation that failed: read, commit, list, project, missing, find, put, clear, view,
	// rows, delete, lag, refuse, parked, unpark, and of logs entries, move, left, register, progress,
	// discard, drop or trim. Your own store may use any name, or none.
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
	text := fmt.Sprint(e.Class)
	if e.Err != nil {
		text = fmt.Sprintf("%s: %v", text, e.Err)
	}

	at := strings.TrimSpace(e.Op + failure.Key(e.Key, e.Err))
	if at == "" {
		return text
	}
	return at + ": " + text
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

// Permanent reports whether the operation was rejected for a permanent cause, so that retrying it
// is useless. It implements [failure.Permanent].
func (e *Error) Permanent() bool { return errors.Is(e.Class, ErrRefused) && failure.IsPermanent(e.Err) }

// FailedKey returns the key. It implements [failure.Keyed].
func (e *Error) FailedKey() any { return e.Key }

// Ended returns nil until ctx ends, and then an [*Error] that wraps ctx.Err(). Its class is
// [ErrUnknown], because a write may already have been sent. It is for store implementations.
func Ended(ctx context.Context, op string, key any) error {
	if err := ctx.Err(); err != nil {
		return &Error{Op: op, Key: key, Class: ErrUnknown, Err: err}
	}
	return nil
}
