package goferry

import (
	"context"
	"time"

	"github.com/goferry/goferry/internal/service"
)

// Trim deletes the contents of key's entries below the offset before, and returns the offset of the
// first that remains. The state, all IDs, and the last entry with its command are kept. It stops with
// [backends.ErrHeldUp] at an entry that a view or a message still needs.
//
// If the stored state has another version, Trim first stores this build's, by appending an entry
// without events that views receive like any other. If this build cannot read the state, Trim
// deletes nothing and returns the reason. Another such entry removes the state of the previous
// version, if events below before have changed it.
//
// A trimmed key cannot be rebuilt, so later versions need [Definition].Migrate, and an earlier one
// can use the key only while before has passed no event after its last commit.
func (s *Service[S, C, E]) Trim(ctx context.Context, key string, before int64) (first int64, err error) {
	return s.core.Trim(ctx, key, before)
}

// ErrDeleted rejects a message or timer that arrives at a deleted key: see [Service.Delete].
const ErrDeleted = Rejection(service.Deleted)

// Delete erases the state and the entries of key. It leaves a tombstone, an empty entry with Deleted
// set, on which views remove their own rows. Deleting an unused or deleted key succeeds.
//
// The key's name and IDs stay, and its offsets continue, so no request or message is ever applied
// twice. A message or timer that arrives later is rejected with [ErrDeleted], until a command from
// [Service.Submit] has events and so starts the key again from the zero state. With [Definition].Finished,
// all this lasts only until retention removes the key. Views keep the rows of a removed key, so once a
// service has had Finished, Delete leaves a tombstone even for a key that has no entries.
//
// Delete refuses with backends.ErrHeldUp if, after the retries of [Definition].Retry, a view of key
// is still behind or one of its messages is undelivered or being compensated. A view therefore cannot
// delete the key that it is handling.
//
// It returns nil only once every [TxView] and [AwaitedView] has applied the tombstone. After any error,
// call it again. If a backup keeps the database from removing its own copies of the data, as in SQLite's
// write-ahead log, Delete succeeds and logs a warning.
func (s *Service[S, C, E]) Delete(ctx context.Context, key string) error {
	return s.core.Delete(ctx, key)
}

// Retention removes old entries and IDs in the background. The zero value keeps everything.
//
// It keeps the entries that a view or a message still needs, and the ID of a message, a routed command or a
// timer that can be redelivered. The state and the last entry of a key stay, unless [Definition].Finished is set.
// [Service.Health] reports its failures. A trimmed key cannot be rebuilt: see [Service.Trim].
type Retention struct {
	// Entries is the age at which an entry is trimmed, at least one second. A retry of its request
	// then fails with [ErrTrimmed].
	Entries time.Duration
	// IDs is the age at which the ID of a trimmed entry is forgotten, at least Entries. A retry of its
	// request then runs again, as a new command. By default IDs are kept.
	IDs time.Duration
	// Rate limits the entries and IDs that all processes together handle per second. A call to the
	// database counts as 10, so allow up to 200 for each entry that is written. Default 10,000.
	Rate int

	_ struct{}
}
