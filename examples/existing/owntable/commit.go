package owntable

import (
	"context"
	"slices"
	"strings"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/outbox"
)

// Commit is the sixth request, for [outbox.Atomic]. It swaps the record and inserts the lines, both or neither.
// A duplicate is a conflict, like a stale token, so the pipeline reads and finds it.
func (t *Table) Commit(ctx context.Context, account, token string, body []byte, entries []outbox.Entry[Line]) (next string, err error) {
	b, err := newBatch(account, token, body, entries)
	if err != nil {
		return "", err
	}

	if err := t.commitBatches(ctx, []*batch{b}); err != nil {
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

		for _, entry := range b.entries {
			batchOfLine = append(batchOfLine, int32(i+1))
			lines.add(entry)
		}
	}
	return lines.argsAfter(accounts, oldTokens, newTokens, bodies, batchOfLine)
}
