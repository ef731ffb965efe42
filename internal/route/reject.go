package route

import (
	"context"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/relay"
	"github.com/goferry/goferry/internal/stall"
	"github.com/goferry/goferry/projected"
)

// rejectable makes view carry out an operator's request to reject the commands of a blocking entry.
// ferryctl cannot do that itself, because it has no rule. If the request fails, the ordinary
// delivery replaces it with a cause.
func (r *Router) rejectable(view envelope.View, mail relay.Mail) envelope.View {
	project := view.Project
	view.Project = func(store envelope.Store, ctx context.Context, key string, log envelope.Log) (projected.Projection[string], error) {
		mark, _ := log.Mark(view.Name)
		if reason, requested := stall.Rejection(mark.Stall); requested {
			for row, err := range store.Entries(ctx, key, mark.Shown, mark.Shown+1) {
				if err == nil && r.rejectRow(ctx, mail, key, row, reason) == nil {
					_, err := store.Move(ctx, key, mark, backends.Move{Shown: mark.Shown + 1, Age: backends.KeepAge})
					return nil, err
				}
			}
		}
		return project(store, ctx, key, log)
	}
	return view
}

// rejectRow decides each command of row that its destination has not, and appends the replies. It
// bypasses the lanes of the destination, which may hang or be unable to read their state.
func (r *Router) rejectRow(ctx context.Context, mail relay.Mail, key string, row envelope.Row, reason string) error {
	reject := relay.Submit(func(ctx context.Context, letters []relay.Letter) (int, error) {
		l := &letters[0]
		if l.Service == "" || l.Service == envelope.TimersView {
			return mail.Submit(ctx, letters)
		}
		store, _ := r.Open(l.Service)
		entry := envelope.Rejected(time.Now().UnixMicro(), l.From, l.Message, reason)
		ids, err := r.appending(store, envelope.Store.Commit).Call(ctx, l.To, []record{{l.To, l.ID, entry}})
		if err != nil {
			return 0, err
		}
		l.Rejected = ids[0] != l.ID
		return 1, nil
	})
	letters, err := mail.Letters(key, row)
	for i := 0; i < len(letters) && err == nil; i++ {
		letters[i].Metadata = row.Entry.Metadata
		_, err = reject.WithReplies(ctx, letters[i:i+1])
	}
	return err
}

// record is an entry without events for the log of key.
type record struct {
	key, id string
	entry   envelope.Entry
}

type commit = func(store envelope.Store, ctx context.Context, key string, read, next envelope.Log) (envelope.Log, error)

// appending returns the write that appends each record unless its log has either form of its ID.
// The result is the ID in the log.
func (r *Router) appending(store envelope.Store, commit commit) fold.Provided[string, record, string] {
	step := func(log envelope.Log, rec record) (envelope.Log, string, bool) {
		if row, found := envelope.FindRouted(log, rec.id); found {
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
		return log.Append(rec.id, &rec.entry, head), rec.id, true
	}
	write := fold.New[*backends.Error](func(rec record) string { return rec.id }, envelope.Store.Read, step, commit, r.Retry).For(envelope.Store.ReadFor)
	write.Refs = func(rec record) []string { return []string{rec.id + envelope.RejectedSuffix} }
	return write.Provide(store)
}
