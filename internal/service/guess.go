package service

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/goferry/goferry/internal/base/deepcopy"
	"github.com/goferry/goferry/internal/base/hint"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/heads"
	"github.com/goferry/goferry/internal/store/bundled"
)

// This file saves a commit three kinds of work: see internal/service/DESIGN.md#caches-and-hints.
//
//   - The read: a batch starts from the head that this process has last committed. A head is a log's state,
//     length, fence and checkpoints. That is only a guess, and the commit checks its fence and the new IDs.
//   - The decoding: the cache may also have a private copy of the decoded state.
//   - Checkpoint writes: the commit tells the engine which views have nothing to deliver for the new entries. The
//     engine can then advance their checkpoints as part of the commit.

// maxGuessedBatch is the largest batch that skips its read. A larger one shares the cost of the read, and is
// more likely to contain a duplicate.
const maxGuessedBatch = 4

// newHeads returns an empty cache of heads, with which a commit can skip its read. It returns nil unless the engine
// checks such commits. On any other engine, a commit from a stale head would disturb the commits of other keys.
func (s Storage) newHeads() *heads.Cache {
	traits := bundled.TraitsOf(s.Engine)
	if !traits.ChecksUnread {
		return nil
	}
	if traits.MayRepeatFences {
		return nil // A head that the store has lost could pass for the current one.
	}
	return new(heads.Cache)
}

// guess is the Guess of the fold. If requests can be decided without a read, it returns the log and the state of key as
// this process has last committed them.
//
// A wrong guess costs a failed commit and a read, but never gives a wrong result: the fold uses the guess only if
// every request appends an entry and the commit succeeds. decide may therefore run for a duplicate.
func (s *Service) guess(_ envelope.Store, key string, requests []request) (guessed stream, ok bool) {
	floor, allStarted := s.model.starts.floorAt(time.Now().UnixMicro())
	if !allStarted {
		// While a view's Since is in the future, the earliest time for a new entry depends on the key's last entry,
		// which the cache lacks: see [starts.floor].
		return guessed, false
	}
	if s.heads == nil || len(requests) > maxGuessedBatch {
		return guessed, false
	}

	ids := make([]string, 0, maxGuessedBatch)
	maxEpoch := heads.AnyEpoch
	for _, r := range requests {
		if r.needsRead() {
			return guessed, false
		}
		ids = append(ids, r.id)
		maxEpoch = min(maxEpoch, r.maxHeadEpoch())
	}

	guessed.Log, ok = s.heads.Take(key, ids, maxEpoch)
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
	// A request with a [link] must find out whether it is an old duplicate, because that decides which ID its successor
	// has to look up.
	return len(r.referencedIDs()) > 0 || r.link != nil
}

// maxHeadEpoch returns the epoch of the newest head from which r may start, or 0 if there is none.
//
// The commit checks the ID of r, which is enough for a caller's command. But a request that goferry has generated, such
// as a message, must not be applied again even if retention forgets its ID just before the commit
// (law RetentionRepeatsNoDelivery). Forgetting leaves the fence unchanged. So the head must be older than the sending
// entry: such a head lacks the message, and its fence proves that nothing was appended since.
func (r request) maxHeadEpoch() uint64 {
	if strings.HasPrefix(r.id, reservedPrefix) {
		return r.epoch
	}
	return heads.AnyEpoch
}

// cacheHead keeps the head (state, length, fence and checkpoints) that was just committed, so that the next batch of
// key can skip its read. stateCopy may be zero. If the next batch must read anyway, cacheHead removes the key from the
// cache instead.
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
		// The log still keeps the state of another Definition.Version. A commit erases that state once a trim has
		// made it useless, and only a read shows the trim.
		return true
	}

	// A TxView with a backlog does not run in the transaction of a commit. Only a read shows that the view has caught
	// up, and can run there again.
	return slices.ContainsFunc(s.model.Views, isLaggingTxView)
}

// takeState returns the state for a commit to key, which the caller may modify. It decodes the JSON in the parameter
// stored, unless the last commit has cached a decoded copy of that state.
func (s *Service) takeState(key string, stored envelope.JSON) (any, error) {
	if state, ok := s.heads.TakeState(key, stored); ok {
		return state, nil
	}
	return s.model.DecodeState(stored)
}

// copyStateForCache returns a copy of next.state, whose JSON must already be in next.State. It returns the zero value
// if a copy is impossible or not worth its cost. The user's evolve may have kept a reference to the original, and could
// change it later. So the copy is made before the commit, and shares no memory with the original: see
// internal/service/DESIGN.md#caches-and-hints.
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

// withHints returns the context for the commit of next. The context tells the engine whether the read was skipped, and
// which views have nothing to deliver for the new entries. For entries that come from deliveries it also has a
// [hint.Witness], with which the engine checks that no failover has lost the sending entry.
func (s *Service) withHints(ctx context.Context, key string, next stream) context.Context {
	hints := hint.Commit{Unread: next.unread}

	added := next.Added()
	isIdle := func(view string) bool {
		return !slices.ContainsFunc(added, func(row envelope.Row) bool { return row.Entry.HasMail(view) })
	}

	// The view that delivers messages is registered only if some build sends messages. A new log, whose fence is zero,
	// has no checkpoints yet, so it does not show whether the view is registered.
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
