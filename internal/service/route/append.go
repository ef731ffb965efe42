package route

import (
	"context"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/service/relay"
	"github.com/goferry/goferry/internal/stable/hint"
)

// appendRequest asks to append an entry without events to the log of key: a timer to a bucket, or an operator's
// rejection to a destination. Such an entry changes no state, so it needs neither decide nor evolve.
type appendRequest struct {
	key, id string
	entry   envelope.Entry
	lease   relay.Lease // of the letter that the entry stands for
}

// commitFunc has the signature of the method expression envelope.Store.Commit.
type commitFunc = func(store envelope.Store, ctx context.Context, key string, read, next envelope.Log) (envelope.Log, error)

// newAppender returns the write that appends the entry of each request, unless the log has its ID in the accepted or
// the rejected form. A request's result is the ID in the log, or empty if there is none and the lease has expired.
func (r *Router) newAppender(store envelope.Store, commit commitFunc) fold.Provided[string, appendRequest, string] {
	idOf := func(req appendRequest) string { return req.id }
	commitWithWitnesses := func(
		store envelope.Store, ctx context.Context, key string, read, next envelope.Log,
	) (envelope.Log, error) {
		ctx = hint.With(ctx, envelope.Witnessed(hint.Commit{}, next))
		return commit(store, ctx, key, read, next)
	}

	write := fold.New[*backends.Error](idOf, envelope.Store.Read, appendStep, commitWithWitnesses, r.Retry).
		For(envelope.Store.ReadFor)
	write.Refs = func(req appendRequest) []string { return []string{req.id + envelope.RejectedSuffix} }
	return write.Provide(store)
}

// appendStep applies one request to log. It is the step of the fold that newAppender returns.
func appendStep(log envelope.Log, req appendRequest) (next envelope.Log, storedID string, changed bool) {
	if row, found := envelope.FindRouted(log, req.id); found {
		return log, row.ID, false
	}
	if req.lease.Expired() {
		return log, "", false // The letter may have been applied, and its ID forgotten.
	}

	if req.entry.Rejection != "" {
		req.id += envelope.RejectedSuffix
	}
	req.entry.Witness = req.lease.Witness()

	head := log.State
	if log.Len == 0 {
		head.State = envelope.ZeroState
	} else if head.Deleted {
		req.entry.Command = envelope.Value{} // A deleted key must not hold the command's data.
	}
	return log.Append(req.id, &req.entry, head), req.id, true
}
