package route

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/pipeline/operator"
	"github.com/goferry/goferry/internal/service/relay"
	"github.com/goferry/goferry/internal/stable/hint"
	"github.com/goferry/goferry/internal/stable/stuck"
	"github.com/goferry/goferry/projected"
)

// lastAttempt bounds the delivery that precedes the rejection of a command.
const lastAttempt = 5 * time.Second

// Rejectable makes the view of mail carry out an operator's request to reject commands. ferryctl cannot
// do that itself, because it can neither deliver one nor append a reply. If the request fails, the cause
// replaces it.
func (r *Router) Rejectable(view envelope.View, mail relay.Mail) envelope.View {
	project := view.Project
	view.Project = func(store envelope.Store, ctx context.Context, key string, log envelope.Log) (projected.Projection[string], error) {
		mark, _ := log.Mark(view.Name)
		reason, all, requested := operator.Rejection(mark.Stall)
		if !requested {
			return project(store, ctx, key, log)
		} else if !all {
			log.Len = mark.Shown + 1
		}
		rejecting := mail
		rejecting.Submit = r.rejecting(store, mail.Submit, reason, all)
		left, err := relay.NewCourier(store, rejecting).View().Project(store, ctx, key, log)
		if failed, ok := errors.AsType[*backends.Error](err); ok && !failure.IsPermanent(failed) { // A store that is briefly away cancels nothing.
			_, _ = store.Move(ctx, key, mark, backends.Move{Shown: mark.Shown, Stall: mark.Stall, Age: backends.KeepAge})
		}
		return left, err
	}
	return view
}

// rejecting returns submit, except that it rejects commands: at once or, with try, after a last attempt.
func (r *Router) rejecting(senders envelope.Store, submit relay.Submit, reason string, try bool) relay.Submit {
	var hanging sync.Map // the destinations that have used up a last attempt, and get no other
	return func(ctx context.Context, letters []relay.Letter) (int, error) {
		if letters[0].Service == envelope.TimersView {
			return submit(ctx, letters)
		}
		for i := range letters {
			l, to := &letters[i], letters[i].Service+"/"+letters[i].To
			if _, hangs := hanging.Load(to); try && !hangs || l.Command.Data == "" {
				attempt, cancel := context.WithTimeout(ctx, lastAttempt)
				_, err := submit(attempt, letters[i:i+1])
				if cancel(); err == nil {
					continue
				} else if l.Command.Data == "" || errors.Is(err, projected.ErrBehind) || errors.Is(err, ferry.ErrClosed) {
					return i, err // A reply cannot be rejected, and a service that is opening or closing is not stuck.
				} else if errors.Is(attempt.Err(), context.DeadlineExceeded) {
					hanging.Store(to, nil)
				}
			}
			if err := r.reject(ctx, senders, l, reason); err != nil {
				return i, err
			}
		}
		return len(letters), nil
	}
}

// reject decides l, unless its destination has. It bypasses the lanes of the destination, which may
// hang or be unable to read their state.
func (r *Router) reject(ctx context.Context, senders envelope.Store, l *relay.Letter, reason string) error {
	if l.Service == "" {
		ctx = hint.With(ctx, hint.Commit{}.Witnessed(l.Lease.Witness()))
		return stuck.Entry{Store: senders, Key: l.From, Offset: l.Offset}.RejectMessage(ctx, l.ID, l.Message, reason)
	}
	store, _ := r.Open(l.Service)
	entry := envelope.Rejected(time.Now().UnixMicro(), l.From, l.Message, reason)
	ids, err := r.appending(store, envelope.Store.Commit).Call(ctx, l.To, []record{{l.To, l.ID, entry, l.Lease}})
	if err == nil && ids[0] == "" {
		return relay.ErrExpired
	}
	l.Rejected = err == nil && ids[0] != l.ID
	return err
}

// record is an entry without events for the log of key.
type record struct {
	key, id string
	entry   envelope.Entry
	lease   relay.Lease
}

type commit = func(store envelope.Store, ctx context.Context, key string, read, next envelope.Log) (envelope.Log, error)

// appending returns the write that appends each record unless its log has either form of its ID.
// The result is the ID in the log, or empty if the lease has expired.
func (r *Router) appending(store envelope.Store, commit commit) fold.Provided[string, record, string] {
	step := func(log envelope.Log, rec record) (envelope.Log, string, bool) {
		if row, found := envelope.FindRouted(log, rec.id); found || rec.lease.Expired() {
			return log, row.ID, false
		}
		if rec.entry.Rejection != "" {
			rec.id += envelope.RejectedSuffix
		}
		head := log.State
		if log.Len == 0 {
			head.State = envelope.ZeroState
		} else if head.Deleted {
			rec.entry.Command = envelope.Value{}
		}
		rec.entry.Witness = rec.lease.Witness()
		return log.Append(rec.id, &rec.entry, head), rec.id, true
	}
	witnessed := func(store envelope.Store, ctx context.Context, key string, read, next envelope.Log) (envelope.Log, error) {
		return commit(store, hint.With(ctx, envelope.Witnessed(hint.Commit{}, next)), key, read, next)
	}
	write := fold.New[*backends.Error](func(rec record) string { return rec.id }, envelope.Store.Read, step, witnessed, r.Retry).For(envelope.Store.ReadFor)
	write.Refs = func(rec record) []string { return []string{rec.id + envelope.RejectedSuffix} }
	return write.Provide(store)
}
