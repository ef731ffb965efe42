// Package failure classifies errors: whether anything was written, whether there was a conflict,
// and whether and when to retry.
//
// Classification uses methods, so a store's errors need not import this package:
//
//	NotWritten() bool            whether nothing was written, and nothing will be
//	Conflict() bool              whether another write came first
//	Permanent() bool             whether the same operation will never succeed
//	BadInput() bool              whether the input is at fault, and not the process or the store
//	RetryAfter() time.Duration   how long to wait before the next try
//	Divisible() bool             whether nothing was written, and fewer inputs may succeed
//	Culprit() int                which input is at fault
//	FailedKey() any              the key that the text of the error names
//
// goferry's errors implement these methods, and its packages look for them in yours.
//
// Ask [IsPermanent] whether to stop retrying in this process, and [IsBadInput] whether to tell a client
// that its input is refused. A permanent error alone is no refusal: a process that is shutting down, or
// that cannot decode a record, also returns one for the retry of an input that is stored.
//
// The outermost error that has a method decides. For example, a conflict means that nothing was
// written, but a wrapper that knows of an earlier unknown outcome overrides that. Each function
// documents how it combines joined errors.
package failure

import (
	"errors"
	"time"
)

// NotWritten is an error that says whether nothing was written and nothing will be, as is the case
// after a conflict or a refusal. If an error does not say so, the write may have happened, or may
// still happen.
type NotWritten interface {
	error
	NotWritten() bool
}

// Conflict is an error that says whether a write failed because another one came first: it was made
// for a record that is no longer the stored one. This happens among healthy writers.
type Conflict interface {
	error
	Conflict() bool
}

// Permanent is an error that says whether the same operation will never succeed, however often it
// is tried: because what is to be written is too large or invalid, for example, or because the
// program has a fault. It is not retried.
type Permanent interface {
	error
	Permanent() bool
}

// RetryAfter is an error that says how long to wait at least before the next try, as that of a
// throttled service does. Zero or less means that it does not say.
type RetryAfter interface {
	error
	RetryAfter() time.Duration
}

// Divisible is an error of an operation with several inputs. It says whether nothing was written
// and the operation may succeed with fewer inputs. It may also have a method Culprit() int, which
// returns the index of the input at fault, or -1 if that is not known. The caller of an input that
// fails alone is told that nothing was written only if the error also is or wraps a [NotWritten].
type Divisible interface {
	error
	Divisible() bool
}

// New returns a new error with this text that is [Permanent].
func New(text string) error { return &permanent{text} }

type permanent struct{ text string }

func (p *permanent) Error() string   { return p.text }
func (p *permanent) Permanent() bool { return true }

// IsNotWritten reports whether err says that nothing was written and nothing will be. If errors
// were joined, all of them must say so.
func IsNotWritten(err error) bool {
	return ask(err, NotWritten.NotWritten, both)
}

// IsConflict reports whether err says that another write came first. If errors were joined, all of
// them must say so.
func IsConflict(err error) bool {
	return ask(err, Conflict.Conflict, both)
}

func both(a, b bool) bool   { return a && b }
func either(a, b bool) bool { return a || b }

// IsPermanent reports whether err says that the same operation will never succeed. If errors were
// joined, it is enough that one of them says so.
func IsPermanent(err error) bool {
	return ask(err, Permanent.Permanent, either)
}

// IsBadInput reports whether err says that the input is invalid or violates a constraint, and was not stored. That is so
// if err is permanent, says that nothing was written, and has a cause that blames the input: backends.ErrInvalid,
// backends.ErrTooLarge, ferry.ErrKey, ferry.ErrWeight, goferry.ErrInvalid, or an error of yours whose
// method BadInput returns true. If errors were joined, one such cause is enough.
//
// In doubt it is false. So it is if several inputs have failed together, in a ferry or in a direct call of a pipeline, or
// if earlier inputs have filled the key's record. An outbox, a service and the bundled databases blame an input for a write
// above the store's limit only if the record had at most 128 bytes, or a sixteenth of that write. If you write the Write of a
// fold, report a full record with an error from [New].
//
// Like [IsNotWritten], it knows nothing of earlier calls, such as one to a build with higher limits. An input that has
// violated a constraint of postgres.OpenTable may succeed once other data has changed.
func IsBadInput(err error) bool {
	blamesInput := ask(err, badInput.BadInput, either)
	return blamesInput && IsPermanent(err) && IsNotWritten(err)
}

// badInput is an error that says whether the input is at fault.
type badInput interface {
	error
	BadInput() bool
}

// After returns how long err says to wait before the next try, 0 if it does not say. If errors were
// joined, it is the longest time.
func After(err error) time.Duration {
	return max(0, ask(err, RetryAfter.RetryAfter, func(a, b time.Duration) time.Duration { return max(a, b) }))
}

// Divide reports whether err says that the operation's inputs may be split and retried. culprit is
// the index of the input at fault, or -1 if that is unknown. If errors were joined, the inputs are
// not divisible.
func Divide(err error) (culprit int, divisible bool) {
	for ; err != nil; err = errors.Unwrap(err) {
		if d, ok := itself[Divisible](err); ok {
			culprit = -1
			if c, ok := itself[interface{ Culprit() int }](err); ok {
				culprit = c.Culprit()
			}
			return culprit, d.Divisible()
		}
	}
	return -1, false
}

// ask calls method on the outermost error that has it, and returns the zero value if there is none.
// If errors were joined, it asks each of them and combines the answers with both.
func ask[E error, A any](err error, method func(E) A, both func(A, A) A) (answer A) {
	if e, ok := itself[E](err); ok {
		return method(e)
	}
	for i, inner := range unwrap(err) {
		a := ask(inner, method, both)
		if i > 0 {
			a = both(answer, a)
		}
		answer = a
	}
	return answer
}

// itself returns err as an E if it is one. It does not look at what err wraps, as errors.AsType
// would: its callers do that, and combine what several joined errors say.
func itself[E any](err error) (e E, ok bool) {
	e, ok = any(err).(E)
	return e, ok
}

// unwrap returns the errors that err wraps directly, if any.
func unwrap(err error) []error {
	if w, ok := itself[interface{ Unwrap() []error }](err); ok {
		return w.Unwrap()
	}
	if inner := errors.Unwrap(err); inner != nil {
		return []error{inner}
	}
	return nil
}
