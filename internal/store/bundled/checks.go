package bundled

import (
	"context"

	"github.com/goferry/goferry/backends"
)

// CheckingCommitter is a [TypedEngine], or one of its places in a round. Its table may have triggers, which can change a row
// that a step of the same batch has read. No other engine changes a row when it inserts another.
type CheckingCommitter[Row any] interface {
	// CommitChecking is CommitWithRows with further conditions.
	CommitChecking(ctx context.Context, key string, fence backends.Fence, body []byte, rows []Row, checks Checks) (backends.Fence, error)
}

// Checks are the conditions of a commit, besides its fence.
type Checks struct {
	// Unread adds those of [RoundEngine].CommitUnread. It is false in a round, which has read the record.
	Unread bool

	// Unchanged has IDs whose rows the commit's triggers must not update, delete or create. A row that the commit itself adds
	// must end as it was given. Otherwise the refusal is a failure.Divisible, and transient. The engine does not keep the set.
	Unchanged IDSet
}

// IDSet is a set of the IDs of one key.
type IDSet = map[string]struct{}
