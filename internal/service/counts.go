package service

import (
	"sync/atomic"

	"github.com/goferry/goferry/internal/service/envelope"
)

// commandCounts counts the results that callers have received, for [Pipeline].Commands.
//
// It counts neither failed requests nor deliveries, such as messages and routed commands. The zero value is ready, and
// it is safe for concurrent use.
type commandCounts struct {
	accepted, rejected, duplicate atomic.Uint64
}

// count records that the caller of r has received row. If the database's response to a commit is lost, the fold
// retries, and the request finds the entry that it has written itself. That does not count as a duplicate, because the
// caller has sent the request only once.
func (c *commandCounts) count(r request, row envelope.Row) {
	switch {
	case row.Trimmed || !r.staged.isOwn(row):
		c.duplicate.Add(1)
	case row.Entry.Rejection != "":
		c.rejected.Add(1)
	default:
		c.accepted.Add(1)
	}
}

// totals returns the counts since Open.
func (c *commandCounts) totals() (accepted, rejected, duplicate uint64) {
	return c.accepted.Load(), c.rejected.Load(), c.duplicate.Load()
}
