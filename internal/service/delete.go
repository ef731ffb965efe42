package service

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/base/unshare"
	"github.com/goferry/goferry/internal/service/envelope"
)

// Deleted is the rejection that a deleted key stores when a message, a routed command or a reply reaches it. It is also
// the text of goferry.ErrDeleted.
const Deleted = "goferry: the key was deleted"

// Delete erases the state and the entries of key, and leaves a tombstone: an empty entry that tells the views to remove
// their rows. It returns nil only once the awaited views have applied the tombstone. See
// internal/service/DESIGN.md#deletion-and-retention.
//
// The key's IDs stay and its offsets continue, so no request or message is applied twice. Every step can be
// repeated, so after an error the caller can call Delete again.
func (s *Service) Delete(ctx context.Context, key string) error {
	if err := cmp.Or(checkKey("key", key), s.admit(ctx)); err != nil {
		return err
	}
	key = unshare.Copy(key) // The deliveries of the tombstone outlive this call.

	// If the DB has no namespace for facts, those in memory still say whether this build removes keys.
	operations := s.admin()
	operations.Facts = s.factsOf(s.model.Name).Engine

	id, err := operations.Delete(ctx, key)
	if err != nil {
		return fmt.Errorf("goferry: %w", err)
	}
	if id == "" {
		return nil
	}

	// The erased state must not stay in this process's memory either.
	s.rebuilds.forget(key)
	s.heads.Forget(key)

	// A request with the tombstone's ID is a duplicate: it appends nothing, but waits for the awaited views. If the
	// whole log is purged in the meantime, the ID is gone, and the request would recreate the key. The field after
	// prevents that: it makes the request fail unless the log has that ID.
	out, err := s.lanes.Submit(ctx, request{Message: envelope.Message{To: key}, id: id, after: id})
	if err := cmp.Or(err, out.Err); err != nil {
		return fmt.Errorf("goferry: %s is deleted, but a view may still have its rows: %w", failure.Quote(key), err)
	}

	return s.scrub(ctx, key, "deleted")
}

// targetsDeletedKey reports whether r must be rejected because of a deletion. While the key is deleted, that applies to
// every message, routed command, compensation and reply. It also applies to a reply whose command was sent before a
// deletion, even if the key has been used again since.
func (r request) targetsDeletedKey(log envelope.Log) bool {
	if log.State.Deleted && r.isDelivery() {
		return true
	}
	return r.isReply() && r.Cause.Erased(log)
}

// newEntryForDeletedKey returns the entry that rejects r with [Deleted], without calling decide. The entry keeps
// neither the command, the events nor the metadata of r, but returns the compensation of a message to its sender.
// It takes a state only so that it can stand in for [Model.newEntry].
func (m *Model) newEntryForDeletedKey(_ any, r request) (envelope.Entry, []any, error) {
	var returned envelope.Message
	if r.Command.Data != "" { // Otherwise r is itself a compensation or a reply, which has nowhere to return to.
		returned.Compensation = r.Compensation
	}
	return envelope.Rejected(time.Now().UnixMicro(), r.from, returned, Deleted), nil, nil
}
