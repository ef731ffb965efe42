package hint

import (
	"context"
	"time"
)

// RowReader is an engine that can read a record and look up rows of its key in one request. Record and Row are
// durable.StoredRecord and durable.StoredRow, whose package imports this one.
type RowReader[Record, Row any] interface {
	// ReadWithRows returns what Read and FindRows would, at one moment.
	ReadWithRows(ctx context.Context, key string, ids []string) (Record, []Row, error)
}

// RowCommitter is an engine that can commit a record together with its rows. Fence and Row are backends.Fence and
// durable.StoredRow.
//
// Find it with a type assertion, and not through Unwrap: a wrapper must get to see its Commit and Settle.
type RowCommitter[Fence, Row any] interface {
	// CommitWithRows stores body, and the rows that key does not have yet, if the record of key has this fence. It fails
	// with backends.ErrConflict otherwise. The fence is that of a record that is not pending, or 0 for a new key. The
	// record is not pending afterwards either. CommitWithRows returns its new fence.
	//
	// It writes everything or nothing, and so never takes several transactions. If one is not enough, it fails with
	// the class backends.ErrRefused and the cause backends.ErrTooLarge.
	CommitWithRows(ctx context.Context, key string, fence Fence, body []byte, rows []Row) (Fence, error)
}

// UnreadCommitter is a [RowCommitter] that makes up for a skipped read of a record, as a [Checker] does for a log. Find it
// with a type assertion too.
type UnreadCommitter[Fence, Row any] interface {
	// CommitUnread is CommitWithRows with a fence that one of the two has returned. It also fails with backends.ErrConflict
	// if key already has one of the rows, or if other writers are taking turns on key.
	CommitUnread(ctx context.Context, key string, fence Fence, body []byte, rows []Row) (Fence, error)
}

// Rationed is an engine whose requests count towards a small quota.
type Rationed interface {
	// SweepPause returns the shortest pause between two listings of pending keys that leaves the quota to the writers.
	SweepPause() time.Duration
}
