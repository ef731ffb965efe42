package service

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/service/heads"
	"github.com/goferry/goferry/internal/stable/hint"
)

// This file has the reads and checkpoint writes that a commit can save: see docs/adr/0092.

// maxGuessed is the largest batch that skips its read. A larger one shares the cost of the read, and is
// more likely to contain a duplicate.
const maxGuessed = 4

// newHeads returns nil for an engine on which a wrong guess would disturb other keys.
func (s Storage) newHeads() *heads.Cache {
	if _, ok := durable.As[hint.Checker](s.Engine); !ok {
		return nil
	}
	return new(heads.Cache)
}

// guess is the Guess of the fold. Generated requests always read: whether they are duplicates depends
// on more than the ID that the commit checks, and trimming changes no fence.
func (s *Service) guess(_ envelope.Store, key string, requests []request) (guessed stream, ok bool) {
	floor, final := s.model.starts.floorAt(time.Now().UnixMicro())
	if s.heads == nil || len(requests) > maxGuessed || !final {
		return guessed, false
	}
	ids := make([]string, 0, maxGuessed)
	for _, r := range requests {
		if strings.HasPrefix(r.id, reserved) || len(r.refs()) > 0 || r.link != nil { // A link must see old duplicates.
			return guessed, false
		}
		ids = append(ids, r.id)
	}
	if guessed.Log, ok = s.heads.Take(key, ids); !ok {
		return guessed, false
	}
	var err error
	guessed.state, err = s.model.DecodeState(guessed.State.State)
	guessed.unread, guessed.floor = true, floor
	return guessed, err == nil
}

// remember keeps a committed head for guess. One with a previous state must be read, to learn when that
// can be erased, and so must one with a TxView that is behind, to learn when it can join commits again.
// Only a read tells that a key is unused.
func (s *Service) remember(key string, read envelope.Log, next stream) {
	stored := next.Log
	behind := func(view View) bool {
		mark, _ := stored.Mark(view.Name)
		return view.Kind == Transactional && mark.Shown < stored.Len
	}
	switch {
	case s.heads == nil:
	case next.unused:
		s.heads.Forget(key)
	case stored.State.Previous.State != "" || stored.State.Deleted || slices.ContainsFunc(s.model.Views, behind):
		s.heads.Forget(key)
	default:
		s.heads.Put(key, read.Fence, stored)
	}
}

// withHints returns the context for the commit of next.
func (s *Service) withHints(ctx context.Context, key string, next stream) context.Context {
	hints, rows := hint.Commit{Unread: next.unread}, next.Added()
	idle := func(view string) bool {
		return !slices.ContainsFunc(rows, func(row envelope.Row) bool { return row.Entry.HasMail(view) })
	}
	if _, registered := next.Mark(envelope.MessagesView); (registered || next.Fence == 0) && idle(envelope.MessagesView) {
		hints.Idle = append(hints.Idle, envelope.MessagesView)
	}
	for _, r := range s.router.Routes {
		if idle(r.View()) {
			hints.Idle = append(hints.Idle, r.View())
		}
	}
	return hint.With(ctx, envelope.Witnessed(hints, next.Log))
}
