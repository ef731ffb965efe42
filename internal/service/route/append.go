package route

import (
	"context"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/base/hint"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/relay"
)

// appendRequest asks to append an entry without events to the log of key. The entry is either a timer, for a log of the
// timing wheel, or an operator's rejection of a command, for the command's destination. Such an entry changes no state,
// so it needs neither decide nor evolve.
type appendRequest struct {
	key, id string
	entry   envelope.Entry
	lease   relay.Lease // of the delivery that brings the timer or the rejected command
}

// commitFunc has the signature of the method expression envelope.Store.Commit.
type commitFunc = func(store envelope.Store, ctx context.Context, key string, read, next envelope.Log) (envelope.Log, error)

// newAppender returns the write that appends the entry of each request, unless the log already has the request's ID,
// with or without envelope.RejectedSuffix. A request's result is its ID as the log stores it. The result is empty if
// nothing was appended because the ID is missing and the request's lease has expired.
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
		return log, "", false // An earlier delivery may have stored the ID, and retention may have forgotten it.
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
