package owntable

import (
	"context"
	"errors"
	"slices"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable/group"
	"github.com/goferry/goferry/outbox"
)

const (
	sharedStatements = 2 // In flight at once. A pool has at least four connections by default.
	maxSharedBatches = 64
)

// Shared lets the accounts that commit at the same time share a statement, which pays if the load is spread over many
// of them. A lone commit does not wait for others. It is safe for concurrent use.
type Shared struct {
	table   *Table
	commits *group.Group[*batch]
}

// Share starts the goroutines that send the statements. Close the result before the table.
func Share(table *Table) *Shared {
	send := func(ctx context.Context, batches []*batch) []error {
		return slices.Repeat([]error{table.commitBatches(ctx, batches)}, len(batches))
	}
	return &Shared{table: table, commits: group.New(sharedStatements, maxSharedBatches, send)}
}

// Close waits for the statements in flight.
func (s *Shared) Close() { s.commits.Close() }

// Commit replaces [Table.Commit]. A duplicate or a stale token does not affect the other accounts of the statement.
// A bad line or a locked account costs each of them one more statement.
func (s *Shared) Commit(ctx context.Context, account, token string, body []byte, entries []outbox.Entry[Line]) (next string, err error) {
	b, err := newBatch(account, token, body, entries)
	if err != nil {
		return "", err
	}

	err = s.commits.Do(ctx, b)

	switch {
	case errors.Is(err, backends.ErrInvalid), errors.Is(err, backends.ErrRefused):
		// The server has rolled the statement back, perhaps because of another account.
		return s.table.Commit(ctx, account, token, body, entries)
	case err != nil:
		return "", err
	}
	return b.next, b.err
}
