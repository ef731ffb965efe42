package route

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/base/hint"
	"github.com/goferry/goferry/internal/base/operator"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/relay"
	"github.com/goferry/goferry/internal/service/stuck"
	"github.com/goferry/goferry/projected"
)

// lastAttemptTimeout limits the last attempt to deliver a command before it is rejected at an operator's request.
const lastAttemptTimeout = 5 * time.Second

// Rejectable wraps view, which delivers mail, so that it carries out an operator's request to reject commands. ferryctl
// cannot do that itself, because it can neither deliver a command nor append a reply. So ferryctl stores the request in
// the sender's checkpoint, in the field Stall, which otherwise holds the error that blocks the checkpoint. If the view
// fails to carry the request out, its error replaces the request.
//
// A request covers either the commands of the entry at the checkpoint, or all commands of the key that fail once more.
func (r *Router) Rejectable(view envelope.View, mail relay.Mail) envelope.View {
	project := view.Project
	view.Project = func(
		store envelope.Store, ctx context.Context, key string, log envelope.Log,
	) (projected.Projection[string], error) {
		mark, _ := log.Mark(view.Name)
		reason, all, requested := operator.Rejection(mark.Stall)
		if !requested {
			return project(store, ctx, key, log)
		}
		if !all {
			log.Len = mark.Shown + 1 // The projection sees only the entry at the checkpoint.
		}

		rejectingMail := mail
		rejectingMail.Submit = r.rejectingSubmit(store, mail.Submit, reason, all)
		projection, err := relay.NewCourier(store, rejectingMail).View().Project(store, ctx, key, log)

		// The projection may have overwritten the request in mark.Stall with its own error. A brief outage of the store
		// must not cancel the request, so write the request back.
		storeErr, fromStore := errors.AsType[*backends.Error](err)
		if fromStore && !failure.IsPermanent(storeErr) {
			_, _ = store.Move(ctx, key, mark, backends.Move{Shown: mark.Shown, Stall: mark.Stall, Age: backends.KeepAge})
		}
		return projection, err
	}
	return view
}

// rejectingSubmit returns a [relay.Submit] that rejects commands with the given reason: at once or, with tryFirst,
// only if a last attempt through submit fails. senders holds the logs of the sending keys.
func (r *Router) rejectingSubmit(senders envelope.Store, submit relay.Submit, reason string, tryFirst bool) relay.Submit {
	var hanging sync.Map // the destinations at which a last attempt has timed out; they get no further attempts

	return func(ctx context.Context, letters []relay.Letter) (int, error) {
		if letters[0].Service == envelope.TimersView {
			return submit(ctx, letters) // These timers are not firing: they are only being stored in the timing wheel.
		}

		for i := range letters {
			letter := &letters[i]
			destination := letter.Service + "/" + letter.To
			_, hangs := hanging.Load(destination)
			isReply := letter.Command.Data == ""

			if isReply || tryFirst && !hangs {
				timedOut, err := lastAttempt(ctx, submit, letters[i:i+1])
				switch {
				case err == nil:
					continue
				case isReply:
					return i, err // A reply cannot be rejected.
				case errors.Is(err, projected.ErrBehind), errors.Is(err, ferry.ErrClosed):
					return i, err // A service that is opening or closing is not stuck.
				case timedOut:
					hanging.Store(destination, nil)
				}
			}

			if err := r.reject(ctx, senders, letter, reason); err != nil {
				return i, err
			}
		}
		return len(letters), nil
	}
}

// lastAttempt submits letters within lastAttemptTimeout.
func lastAttempt(ctx context.Context, submit relay.Submit, letters []relay.Letter) (timedOut bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, lastAttemptTimeout)
	defer cancel()

	_, err = submit(ctx, letters)
	return errors.Is(ctx.Err(), context.DeadlineExceeded), err
}

// reject appends a rejection of letter to the log of its destination, unless the destination has already accepted or
// rejected the letter. For a routed command, it sets letter.Rejected to the stored outcome. It writes to the store
// directly, because the destination's lane may hang or be unable to read the key's state.
func (r *Router) reject(ctx context.Context, senders envelope.Store, letter *relay.Letter, reason string) error {
	isMessage := letter.Service == ""
	if isMessage {
		ctx = hint.With(ctx, hint.Commit{}.Witnessed(letter.Lease.Witness()))
		sendingEntry := stuck.Entry{Store: senders, Key: letter.From, Offset: letter.Offset}
		return sendingEntry.RejectMessage(ctx, letter.ID, letter.Message, reason)
	}

	store, _ := r.Open(letter.Service)
	rejection := appendRequest{
		key:   letter.To,
		id:    letter.ID,
		entry: envelope.Rejected(time.Now().UnixMicro(), letter.From, letter.Message, reason),
		lease: letter.Lease,
	}
	storedIDs, err := r.newAppender(store, envelope.Store.Commit).Call(ctx, letter.To, []appendRequest{rejection})
	if err == nil && storedIDs[0] == "" {
		return relay.ErrExpired
	}

	// The ID of a rejected command is stored with a suffix. Without one, the destination had already accepted it.
	letter.Rejected = err == nil && storedIDs[0] != letter.ID
	return err
}
