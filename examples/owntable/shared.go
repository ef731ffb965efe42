package owntable

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"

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
	callers atomic.Int64 // The calls of Commit in flight.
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

// Commit replaces [Table.Commit]. A duplicate or a stale token is a conflict, and does not affect the other accounts.
// A bad line or a locked account costs each of them one more statement.
func (s *Shared) Commit(ctx context.Context, account, token string, body []byte, entries []outbox.Entry[Line]) (next string, err error) {
	alone := s.callers.Add(1) == 1
	defer s.callers.Add(-1)

	// The shared statement costs more for a single account, and creates none.
	if alone || token == "" {
		return s.table.Commit(ctx, account, token, body, entries)
	}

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

// batch is the commit of one account.
type batch struct {
	account, token, next string
	body                 []byte
	entries              []outbox.Entry[Line]

	err error // Why a successful commitBatches has not stored it.
}

// newBatch rejects the same names as Find, which a batch from the cache skips.
func newBatch(account, token string, body []byte, entries []outbox.Entry[Line]) (*batch, error) {
	for _, entry := range entries {
		if err := checkNames(account, entry.ID); err != nil {
			return nil, err
		}
	}
	return &batch{account: account, token: token, next: newToken(), body: body, entries: entries}, nil
}

// commitBatches sends batches in one statement. If that succeeds, it sets the error of each batch that was not stored.
func (t *Table) commitBatches(ctx context.Context, batches []*batch) error {
	// All statements lock their accounts in the same order, so they cannot deadlock.
	batches = slices.Clone(batches)
	slices.SortFunc(batches, func(a, b *batch) int { return strings.Compare(a.account, b.account) })

	var stored []int
	const sql = `SELECT commit_batches($1, $2, $3, $4, $5, $6, $7, $8, $9)`
	if err := t.query(ctx, sql, argsOf(batches), []any{&stored}, nil); err != nil {
		return err
	}

	for i, b := range batches {
		if !slices.Contains(stored, i+1) {
			b.err = backends.ErrConflict
		}
	}
	return nil
}

// argsOf returns the arguments of commit_batches.
func argsOf(batches []*batch) []any {
	var (
		accounts, oldTokens, newTokens []string
		bodies                         [][]byte
		batchOfLine                    []int32
		lines                          columns
	)
	for i, b := range batches {
		accounts = append(accounts, b.account)
		oldTokens = append(oldTokens, b.token)
		newTokens = append(newTokens, b.next)
		bodies = append(bodies, b.body)

		lines.add(b.entries)
		for range b.entries {
			batchOfLine = append(batchOfLine, int32(i+1))
		}
	}
	return lines.argsAfter(accounts, oldTokens, newTokens, bodies, batchOfLine)
}
