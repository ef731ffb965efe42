package outbox

import (
	"errors"

	"github.com/goferry/goferry/failure"
)

// This file lets the fold resend a commit that has failed on a user's table, and resume.go lets it go on with a read.
// See outbox/DESIGN.md#a-retry-goes-on-at-the-failed-request.

// failedCommit is a batch as it was encoded for the record of key with this token. A resend must not encode the state again,
// because a marshal method or a wrapper of Fold.Write may have changed it in place.
type failedCommit[S, Row any] struct {
	key, token string
	change     change[S, Row]
}

// resendableError takes a commit to the fold, through any wrappers of Fold.Write.
type resendableError[S, Row any] struct {
	error
	commit *failedCommit[S, Row] // It is nil once the fold has taken it.
}

func (e *resendableError[S, Row]) Unwrap() error { return e.error }

// mayResend reports whether the same commit may still succeed after it has failed with err.
func mayResend(err error) bool {
	return isTransient(err) && !failure.IsNotWritten(err) && !failure.IsConflict(err)
}

// toResend is the ToResend of the fold's memory.
func toResend[S, Row any](next Record[S, Row], err error) (_ Record[S, Row], ok bool) {
	failed, ok := errors.AsType[*resendableError[S, Row]](err)
	if !ok {
		return next, false
	}

	next.resent, failed.commit = failed.commit, nil
	return next, next.resent != nil
}

// replaces reports whether f was encoded for the record of key with this token. f may be nil.
func (f *failedCommit[S, Row]) replaces(key, token string) bool {
	return f != nil && f.key == key && f.token == token
}
