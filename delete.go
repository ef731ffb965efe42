package goferry

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"strings"
	"time"

	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/stable/erase"
)

// ErrDeleted rejects a message or timer that arrives at a deleted key: see [Service.Delete].
const ErrDeleted = Rejection("goferry: the key was deleted")

// Delete erases the state and the entries of key. It leaves a tombstone, an empty entry with Deleted
// set, on which views remove their own rows. Deleting an unused or deleted key succeeds.
//
// The key's name and IDs stay, and its offsets continue, so no request or message is ever applied
// twice. A message or timer that arrives later is rejected with [ErrDeleted], until a command from
// [Service.Submit] has events and so starts the key again from the zero state.
//
// Delete refuses with backends.ErrHeldUp if, after the retries of [Definition].Retry, a view of key
// is still behind or one of its messages is undelivered or being compensated. A view therefore cannot
// delete the key that it is handling. After any error, call Delete again: the erasure is complete
// only when it returns nil. Releases without Delete cannot read a key that has been deleted.
func (s *Service[S, C, E]) Delete(ctx context.Context, key string) error {
	if err := cmp.Or(checkKey("key", key), s.admit(ctx)); err != nil {
		return err
	}
	id, err := s.erasable(key).Delete(ctx)
	if err == nil && id != "" {
		s.rebuilds.forget(key)
		s.heads.Forget(key)
		// As a duplicate, this waits for the awaited views. after keeps it from writing a purged key.
		_, err = s.lanes.Submit(ctx, request{Message: envelope.Message{To: key}, id: id, after: id})
	}
	if err == nil && id != "" {
		err = erase.Scrub(ctx, s.engine, s.model.Retry)
	}
	if err != nil {
		return fmt.Errorf("goferry: %w", err)
	}
	return nil
}

// UID identifies e within its service, as 32 hex digits: use it to deduplicate deliveries. Unlike Key
// and Offset, it stays unique when a key is purged and used again.
func (e Entry[E]) UID() string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s\x00%s\x00%d\x00%d", e.Key, e.ID, e.Offset, e.Time.UnixMicro()))
	return fmt.Sprintf("%x", sum[:16])
}

func (s *Service[S, C, E]) erasable(key string) erase.Key {
	return erase.Key{Name: key, Engine: s.engine, Store: announcing{s.store, s.router, s.committed}, Retry: s.model.Retry}
}

// delivered reports whether r brings a command or events from the service itself, not from a caller.
func (r request) delivered() bool {
	return strings.HasPrefix(r.id, reserved) && (r.Command.Data != "" || len(r.Compensation) > 0)
}

// prepareDeleted is prepare for what is delivered to a deleted key, or answers one that was. The entry
// keeps none of its data.
func (m *model[S, C, E]) prepareDeleted(_ S, r request) (envelope.Entry, []E, error) {
	var returned envelope.Message
	if r.Command.Data != "" { // Otherwise r is a compensation, which has nowhere to return to.
		returned.Compensation = r.Compensation
	}
	return envelope.Rejected(time.Now().UnixMicro(), r.from, returned, string(ErrDeleted)), nil, nil
}
