package service

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/pipeline/deepcopy"
	"github.com/goferry/goferry/internal/service/heads"
	"github.com/goferry/goferry/internal/stable/hint"
)

// This file saves a commit some work: see docs/adr/0092 and 0112.
//
//   - The read: a batch starts from the head that this process has last committed. A head is a log's state,
//     length, fence and checkpoints. That is only a guess, and the commit checks its fence and the new IDs.
//   - The decoding: the cache may also have a private copy of the decoded state.
//   - Checkpoint writes: hints let the engine advance, in the commit, the views that have nothing to do.

// maxGuessedBatch is the largest batch that skips its read. A larger one shares the cost of the read, and is
// more likely to contain a duplicate.
const maxGuessedBatch = 4

// newHeads returns an empty cache of heads, or nil for an engine on which a wrong guess would disturb the commits
// of other keys.
func (s Storage) newHeads() *heads.Cache {
	if _, ok := durable.As[hint.Checker](s.Engine); !ok {
		return nil
	}
	return new(heads.Cache)
}

// guess is the Guess of the fold. It returns the cached head of key with its state, if requests can be decided
// without a read.
//
// A wrong guess costs a failed commit and a read, but never gives a wrong result: the fold uses the guess only if
// every request appends an entry and the commit succeeds. decide may therefore run for a duplicate.
func (s *Service) guess(_ envelope.Store, key string, requests []request) (guessed stream, ok bool) {
	floor, allStarted := s.model.starts.floorAt(time.Now().UnixMicro())
	if !allStarted {
		return guessed, false // The floor then depends on the key's last entry, which the cache lacks.
	}
	if s.heads == nil || len(requests) > maxGuessedBatch {
		return guessed, false
	}

	ids := make([]string, 0, maxGuessedBatch)
	for _, r := range requests {
		if r.needsRead() {
			return guessed, false
		}
		ids = append(ids, r.id)
	}

	guessed.Log, ok = s.heads.Take(key, ids)
	if !ok {
		return guessed, false
	}
	guessed.unread = true
	guessed.floor = floor

	var err error
	guessed.state, err = s.takeState(key, guessed.State.State)
	return guessed, err == nil
}

// needsRead reports whether r must see the stored entries, of which a cached head has none.
func (r request) needsRead() bool {
	// Whether a generated request is a duplicate depends on more than the ID that the commit checks, and
	// trimming changes no fence.
	if strings.HasPrefix(r.id, reservedPrefix) {
		return true
	}
	// A link must see old duplicates, to pass on the right proof.
	return len(r.referencedIDs()) > 0 || r.link != nil
}

// cacheHead keeps the head that was just committed for the next guess, with an optional copy of its state. If the
// next batch of key must read, it removes the key from the cache instead.
func (s *Service) cacheHead(key string, read envelope.Log, committed stream, stateCopy heads.State) {
	if s.heads == nil {
		return
	}

	if s.mustReadAfter(committed) {
		s.heads.Forget(key)
		return
	}
	s.heads.Put(key, read.Fence, committed.Log, stateCopy)
}

// mustReadAfter reports whether the batch after a commit needs something that only a read can tell.
func (s *Service) mustReadAfter(committed stream) bool {
	isLaggingTxView := func(view View) bool {
		mark, _ := committed.Mark(view.Name)
		return view.Kind == Transactional && mark.Shown < committed.Len
	}

	switch {
	case committed.unused:
		return true // Only a read sets stream.unused, which the next entry must record.
	case committed.State.Deleted:
		return true
	case committed.State.Previous.State != "":
		return true // A read tells when a trim has made the previous state useless, so that it can be erased.
	}

	// A read tells when the TxView has caught up, so that it can join commits again.
	return slices.ContainsFunc(s.model.Views, isLaggingTxView)
}

// takeState returns the state for a commit to key, which the caller may modify. It decodes stored, unless the last
// commit has cached a copy of that state.
func (s *Service) takeState(key string, stored envelope.JSON) (any, error) {
	if state, ok := s.heads.TakeState(key, stored); ok {
		return state, nil
	}
	return s.model.DecodeState(stored)
}

// copyStateForCache returns a copy of the state that next has just encoded, or the zero value if a copy is
// impossible or not worth its cost. evolve may still refer to the original, so the copy is made before the commit,
// and shares no memory with it: see docs/adr/0112.
func (s *Service) copyStateForCache(key string, next stream) heads.State {
	preserved := next.encoded == "" // If JSON changes the state, only decoding gives the right value.
	if !preserved || !s.heads.WantsState(key, next.State.State) {
		return heads.State{}
	}

	copied, bytes, ok := deepcopy.Isolate(next.state)
	if !ok {
		return heads.State{}
	}
	return heads.State{Value: copied, Bytes: bytes}
}

// withHints returns the context for the commit of next. It tells the engine whether the read was skipped, which
// views have nothing to deliver for the new entries, and on which reads of senders the entries depend.
func (s *Service) withHints(ctx context.Context, key string, next stream) context.Context {
	hints := hint.Commit{Unread: next.unread}

	added := next.Added()
	isIdle := func(view string) bool {
		return !slices.ContainsFunc(added, func(row envelope.Row) bool { return row.Entry.HasMail(view) })
	}

	// The view of the messages is registered only if some build sends them. A new log has no checkpoints yet,
	// so it cannot tell.
	_, registered := next.Mark(envelope.MessagesView)
	mayBeRegistered := registered || next.Fence == 0
	if mayBeRegistered && isIdle(envelope.MessagesView) {
		hints.Idle = append(hints.Idle, envelope.MessagesView)
	}

	for _, r := range s.router.Routes {
		if isIdle(r.View()) {
			hints.Idle = append(hints.Idle, r.View())
		}
	}

	return hint.With(ctx, envelope.Witnessed(hints, next.Log))
}
