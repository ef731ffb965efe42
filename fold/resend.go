package fold

import (
	"context"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/base/callctx"
)

// This file lets the retry of an outbox go on at the request that has failed. On a store with a quota, new reads would use it
// up, and hardly any batch would reach its commit. See outbox/DESIGN.md#a-retry-goes-on-at-the-failed-request.
//
// To go on is as safe as if the failed request had only been slow: the fence still decides the write. Each resend is an attempt
// of the schedule, and the call has already noted the first copy as a lost write.

// maxResends bounds the writes of a call that have no read of their own. Only a read can tell that a write has landed while
// writes keep failing, or that a table has reported a conflict as some other error.
const maxResends = 5

// progress is how far the last attempt of a call has come.
type progress[S any] struct {
	read  any             // What a failed read has left in its bookmark, or nil.
	write *failedWrite[S] // It is nil unless the next attempt resends it.

	resends int

	// hasRivals says that an attempt has met a conflict, so a record is unlikely to outlast a pause.
	hasRivals bool
}

// failedWrite is a write that may or may not have landed. The call's outs are still the results that it would make true.
type failedWrite[S any] struct{ read, next S }

// mayGoOn reports whether the next attempt may use what a read with these notes has returned.
//
// The failure may have been a failover, which loses what is not confirmed.
func (c *call[R, E, K, I, ID, S, O]) mayGoOn(notes callctx.Notes) bool {
	return c.resends() && !c.progress.hasRivals && len(notes.Confirmations) == 0
}

// resends reports whether the fold is that of an outbox without a window.
func (c *call[R, E, K, I, ID, S, O]) resends() bool {
	return c.memory != nil && c.memory.ToResend != nil
}

// offerBookmark precedes each read. It returns nil if the fold always starts again.
func (c *call[R, E, K, I, ID, S, O]) offerBookmark() *callctx.Bookmark {
	if !c.resends() {
		return nil
	}

	earlier := c.progress.read
	c.progress.read = nil
	return c.writer.OfferBookmark(earlier)
}

// keepForResend lets the next attempt repeat the write that has failed with err, if the outbox allows that.
func (c *call[R, E, K, I, ID, S, O]) keepForResend(read, next *S, err error) {
	again, ok := c.memory.ToResend(*next, err)
	if ok && c.progress.resends < maxResends {
		c.progress.write = &failedWrite[S]{read: *read, next: again}
	}
}

// attemptWithResend repeats the write of the last attempt, if that was kept.
//
// If settled is true, err is the outcome of the attempt. Otherwise the caller must read, because the store may have refused
// this copy only after an earlier one has landed.
func (c *call[R, E, K, I, ID, S, O]) attemptWithResend(ctx context.Context, record *S) (settled bool, err error) {
	failed := c.progress.write
	if failed == nil {
		return false, nil
	}
	c.progress.write = nil
	c.progress.resends++

	*record = failed.read
	err = c.write(ctx, record, &failed.next)

	switch {
	case err == nil:
		return true, nil

	case failure.IsConflict(err):
		c.progress.hasRivals = true

	case !failure.IsPermanent(err) && !failure.IsNotWritten(err):
		c.keepForResend(&failed.read, &failed.next, err)
		return true, err
	}

	c.status.writeRejected = false
	if failure.After(err) > 0 && !failure.IsPermanent(err) {
		return true, err // The read must wait too.
	}
	return false, nil
}
