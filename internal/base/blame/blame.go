// Package blame lets a store tell a fold which inputs an error is about. The IDs travel in the error because the user's
// functions lie between the two, and they never appear in its text.
package blame

import "errors"

// AcceptedError is the error of a read that has found IDs in the store, but cannot decode what it has read.
type AcceptedError[ID comparable] struct {
	IDs []ID // If a table does not say which ID it has found, these are all that it was asked for.
	Err error
}

// Accepted returns err as an [*AcceptedError], or unchanged if there are no IDs.
func Accepted[ID comparable](ids []ID, err error) error {
	if len(ids) == 0 {
		return err
	}
	return &AcceptedError[ID]{IDs: ids, Err: err}
}

// AcceptedIDs returns the IDs of the outermost [*AcceptedError] in err, or nil.
func AcceptedIDs[ID comparable](err error) []ID {
	if accepted, ok := errors.AsType[*AcceptedError[ID]](err); ok {
		return accepted.IDs
	}
	return nil
}

func (e *AcceptedError[ID]) Error() string { return e.Err.Error() }
func (e *AcceptedError[ID]) Unwrap() error { return e.Err }

// CulpritError is the error of a write that can never succeed with the input that has this ID.
type CulpritError[ID comparable] struct {
	ID  ID
	Err error
}

func (e *CulpritError[ID]) Error() string { return e.Err.Error() }
func (e *CulpritError[ID]) Unwrap() error { return e.Err }

// SplitError is the transient error of a write that may succeed at once with only some of its inputs.
type SplitError struct{ Err error }

func (e *SplitError) Error() string { return e.Err.Error() }
func (e *SplitError) Unwrap() error { return e.Err }

// AsksForSplit reports whether err wraps a [*SplitError].
func AsksForSplit(err error) bool {
	_, ok := errors.AsType[*SplitError](err)
	return ok
}

// OfOwnBatch is an error whose method Divisible speaks only of the batch of the ferry that has made it. It says nothing of
// the batch of a fold whose write has called that ferry.
type OfOwnBatch interface{ ofOwnBatch() }

// OwnBatch is embedded to implement [OfOwnBatch].
type OwnBatch struct{}

func (OwnBatch) ofOwnBatch() {}
