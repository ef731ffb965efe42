package bundled

import (
	"context"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
)

// RoundEngine is a [RowCommitter] that has two ways to spare a commit a read of its own. It can lock, read and write several
// keys in one transaction, which is called a round. And it can check a commit from a cached record, which yields to the
// writers that are queued for the key.
type RoundEngine[Row any] interface {
	RowCommitter[Row]

	// JoinRound waits until a round has locked key, and has read its record and its rows with these IDs. conflicted says that
	// the caller's last write was a conflict, which a longer turn may prevent.
	//
	// It returns nil after any failure, after the time wait, and always without [Traits].HasRounds. The caller then reads in
	// the usual way.
	JoinRound(ctx context.Context, key string, ids []string, conflicted bool, wait time.Duration) Place[Row]

	// CommitUnread is CommitWithRows with a fence that one of the two has returned. It also fails with [backends.ErrConflict]
	// if key already has one of the rows, or if other writers are taking turns on key.
	CommitUnread(ctx context.Context, key string, fence backends.Fence, body []byte, rows []Row) (backends.Fence, error)
}

// Place is the part that one key has in a round. For a limited time, the other keys wait for its CommitWithRows or its Leave.
// After that, CommitWithRows takes a transaction of its own.
type Place[Row any] interface {
	RowCommitter[Row]

	// Read returns what the round has read, as [RowReader] does. The record's Contended means nothing.
	Read() (durable.StoredRecord, []Row)
	// Leave lets the round go on without a write. It may be called repeatedly, and after CommitWithRows.
	Leave()
}
