package bundled

import (
	"context"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
)

// RowReader is an engine that can read a record and look up rows of its key in one request.
type RowReader interface {
	// ReadWithRows returns what Read and FindRows would, at one moment.
	ReadWithRows(ctx context.Context, key string, ids []string) (durable.StoredRecord, []durable.StoredRow, error)
}

// RowCommitter is an engine that can commit a record together with its rows. Row is [durable.StoredRow] or a [TypedRow].
//
// Find it with a type assertion, and not through Unwrap: a wrapper must get to see its Commit and Settle.
type RowCommitter[Row any] interface {
	// CommitWithRows stores body, and the rows that key does not have yet, if the record of key has this fence. It fails
	// with backends.ErrConflict otherwise. The fence is that of a record that is not pending, or 0 for a new key. The
	// record is not pending afterwards either. CommitWithRows returns its new fence.
	//
	// It writes everything or nothing, and so never takes several transactions. If one is not enough, it fails with
	// the class backends.ErrRefused and the cause backends.ErrTooLarge.
	CommitWithRows(ctx context.Context, key string, fence backends.Fence, body []byte, rows []Row) (backends.Fence, error)
}
