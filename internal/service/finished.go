package service

import (
	"context"
	"slices"

	"github.com/goferry/goferry/internal/service/envelope"
)

// This file decides which keys retention removes, if Definition.Finished is set: the keys that are finished,
// deleted or unused.
//
// A key is unused if none of its entries has had an effect: see [leavesUnused]. Such a key is left behind when a timer
// or a retry arrives after its key was removed, and its rejection starts a new log.
//
// The zero state alone does not show that a key is unused: a wallet that has scheduled a payment of its whole balance
// is in the zero state too. Nor can the earlier entries be checked, because trims remove them. So each entry records
// whether its key was unused until then.

// leavesUnused reports whether the key of row is unused after that row. An entry has an effect if it has events, or
// if it schedules a timer whose reply has events.
func leavesUnused(row envelope.Row) bool {
	hasEffect := len(row.Entry.Events) > 0 || slices.ContainsFunc(row.Entry.Sends, isTimerWithReply)
	wasUnused := row.Pos == 0 || row.Entry.Unused
	return wasUnused && !hasEffect
}

// isTimerWithReply reports whether send is a timer that may append events to its sender when it fires.
func isTimerWithReply(send envelope.Send) bool {
	return send.Due != 0 && len(send.IfAccepted)+len(send.IfRejected) > 0
}

// isUnused reports whether no entry of cur has had an effect. It reads the last entry, unless the state already
// shows that the key was used. It always returns false for a service that removes no keys.
func (s *Service) isUnused(ctx context.Context, store envelope.Store, key string, cur stream) (bool, error) {
	if s.model.Finished == nil || cur.State.Deleted || !s.model.hasZeroState(cur) {
		return false, nil
	}
	if cur.Len == 0 {
		return true, nil
	}

	for row, err := range store.Entries(ctx, key, cur.Len-1, cur.Len) {
		if err != nil {
			return false, err
		}
		return leavesUnused(row), nil
	}

	// The last entry is gone. A trim keeps the last entry, so the log has changed since cur was read, and its fence
	// with it. Any write that relies on this result is going to conflict.
	return false, nil
}

// removeIfFinished removes the log of key if the key is finished, deleted or unused. The parameter read is the log as
// retention has read it. If the log has changed since, removeIfFinished does nothing.
func (s *Service) removeIfFinished(ctx context.Context, key string, read envelope.Log) error {
	cur, err := s.load(s.Store, ctx, key, nil)
	if err != nil {
		return err
	}
	if cur.Fence != read.Fence {
		return nil
	}

	unused, err := s.isUnused(ctx, s.Store, key, cur)
	if err != nil {
		return err
	}
	removable := unused || cur.State.Deleted || s.model.Finished(cur.state)
	if !removable {
		return nil
	}

	s.heads.Forget(key)

	// Purge accepts only a deleted log, so mark this copy as deleted. If Purge conflicts with a commit and this
	// function is retried, the comparison of the fences above leaves the key alone.
	cur.State.Deleted = true
	return s.purger.Purge(ctx, s.admin().Key(key), cur.Log)
}
