package readmodel

import (
	"context"
	"fmt"
	"time"

	"github.com/goferry/goferry/backends"
)

// ErrErased is the permanent error of a posting to an erased account.
var ErrErased = fmt.Errorf("%w: the account is erased", backends.ErrInvalid)

// These statements keep a slow Insert from bringing back an erased line. If Insert gets its lock first, Erase waits for
// it and deletes its lines. Otherwise Insert sees the account in erased_account, and writes nothing. The lock needs a
// statement of its own, because a statement sees only what was committed before it began.
const (
	lockAgainstErasure = `SELECT pg_advisory_xact_lock_shared(hashtextextended($1, 'line'::regclass::oid::bigint))`
	lockForErasure     = `SELECT pg_advisory_xact_lock(hashtextextended($1, 'line'::regclass::oid::bigint))`
	markErased         = `INSERT INTO erased_account VALUES ($1) ON CONFLICT DO NOTHING`
	isErased           = `SELECT EXISTS (SELECT FROM erased_account WHERE account = $1)`
)

// Erase removes an account's state and its lines, including those that wait. Only its name stays, and cannot be used
// again. Repeat the call if it fails.
//
// Stop submitting to the account first. If a commit of its very first batch is still on its way, that can create the
// record again, though no line in the table. Another Erase removes it.
func (t *Table) Erase(ctx context.Context, account string) error {
	batch := newBatch()
	batch.Queue(lockForErasure, account)
	batch.Queue(markErased, account)
	batch.Queue(`DELETE FROM line_set_aside WHERE account = $1`, account)
	batch.Queue(`DELETE FROM line WHERE account = $1`, account)

	// A long history may need more than requestTimeout.
	if err := t.write(ctx, batch); err != nil {
		return err
	}

	record, err := t.records.Read(ctx, account)
	if err != nil || record.Fence == 0 {
		return err
	}
	return t.records.Delete(ctx, account, record.Fence)
}

// Expire deletes the lines that were inserted more than age ago, by the database's clock. Balances stay, and so do the
// lines that were set aside.
//
// It forgets their IDs, so a resubmission is booked again. age must exceed the time for which any client retries.
func (t *Table) Expire(ctx context.Context, age time.Duration) error {
	for {
		deleted, err := t.exec(ctx, expireLines, age.Seconds(), expiryStep)
		if err != nil || deleted < expiryStep {
			return err
		}
	}
}

// expiryStep bounds the lines that one request deletes, so that its transaction is short.
const expiryStep = 1000

// expireLines selects rows by their addresses, because a DELETE has no LIMIT. Partitions share addresses, so use the
// primary key if you partition the table.
const expireLines = `
	DELETE FROM line WHERE ctid = ANY (ARRAY(
		SELECT ctid FROM line WHERE inserted_at < now() - make_interval(secs => $1)
		ORDER BY inserted_at LIMIT $2 FOR UPDATE SKIP LOCKED
	))`
