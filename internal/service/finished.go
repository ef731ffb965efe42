package service

import (
	"context"
	"reflect"
	"slices"

	"github.com/goferry/goferry/internal/envelope"
)

// This file decides which keys retention removes: those that Finished accepts, deleted ones, and unused ones.
//
// A key is unused if none of its entries has had an effect. A timer or a retry that arrives after a removal
// is rejected, and leaves such a key behind. The zero state alone does not tell: a wallet that has scheduled
// a payment of its whole balance has it too. Trims remove the earlier entries, so each entry records whether
// its key was unused until then.

// leavesUnused reports whether the key of row is unused after it.
func leavesUnused(row envelope.Row) bool {
	awaitsReply := func(s envelope.Send) bool { return s.Due != 0 && len(s.IfAccepted)+len(s.IfRejected) > 0 }
	hasEffect := len(row.Entry.Events) > 0 || slices.ContainsFunc(row.Entry.Sends, awaitsReply)
	return !hasEffect && (row.Pos == 0 || row.Entry.Unused)
}

// isUnused reads the last entry of cur, unless its state shows that the key was used. It is false for a
// service that removes no keys.
func (s *Service) isUnused(ctx context.Context, store envelope.Store, key string, cur stream) (bool, error) {
	if s.model.Finished == nil || cur.State.Deleted || !reflect.ValueOf(cur.state).IsZero() {
		return false, nil
	}
	if cur.Len == 0 {
		return true, nil
	}

	for row, err := range store.Entries(ctx, key, cur.Len-1, cur.Len) { // If it is gone, the fence has changed too.
		return err == nil && leavesUnused(row), err
	}
	return false, nil
}

// removeIfFinished removes the log of key, unless that is still needed or has changed since it was read.
func (s *Service) removeIfFinished(ctx context.Context, key string, read envelope.Log) error {
	cur, err := s.load(s.Store, ctx, key, nil)
	if err != nil || cur.Fence != read.Fence {
		return err
	}

	unused, err := s.isUnused(ctx, s.Store, key, cur)
	if err != nil {
		return err
	}
	if !unused && !cur.State.Deleted && !s.model.Finished(cur.state) {
		return nil
	}

	cur.State.Deleted = true
	s.heads.Forget(key)
	return s.erasable(key).Purge(ctx, cur.Log) // After a conflict, the retry finds another fence.
}
