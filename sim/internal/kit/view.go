package kit

import (
	"context"
	"errors"

	"github.com/goferry/goferry/failure"
)

// ViewReads is broken by an error of the user's View, which says nothing about the fences.
var ViewReads = Law{"the view can be read at any moment",
	"Kit.View must return no IDs and no error for a key without a view, and must work while a projection runs and after one was interrupted. If the view is several objects, write each before any that refers to it, and never replace one with an older version. If the store rejects a key as invalid, set Kit.Key to values that it takes."}

// viewError is an error or a panic of the user's View.
type viewError struct{ cause error }

func (e *viewError) Error() string { return "Kit.View failed: " + e.cause.Error() }
func (e *viewError) Unwrap() error { return e.cause }

func isViewError(err error) bool {
	_, ok := errors.AsType[*viewError](err)
	return ok
}

// readView calls the user's View. Its error is a [viewError].
func (s *Store) readView(ctx context.Context, key any) (ids []any, err error) {
	defer func() {
		if err != nil {
			err = &viewError{err}
		}
	}()
	defer failure.Recover(&err)

	return s.View(ctx, key)
}

// unreadable returns the violation for an error of reading a record or its view. when is a clause for the text.
func unreadable(when string, err error) *Violation {
	if isViewError(err) {
		return broke(ViewReads, "%s, %v", when, err)
	}
	return broke(Accepted, "the record could not be read %s: %v", when, err)
}
