package perrow

import (
	"context"
	"runtime"
	"sync"

	"github.com/jackc/pgx/v5/pgxpool"
)

// writeGroup stores the statements of accounts, and inserts their entries.
const writeGroup = `
WITH updated AS (
	UPDATE account SET entries = op.entries, cents = op.cents
	FROM unnest($1::text[], $2::bigint[], $3::bigint[]) AS op (id, entries, cents) WHERE account.id = ANY (ARRAY[op.id])
)
INSERT INTO entry SELECT * FROM unnest($4::text[], $5::text[], $6::bigint[], $7::bigint[])`

// useIndexes makes the server plan writeGroup once, with an index lookup per account.
const useIndexes = `SET plan_cache_mode = force_generic_plan; SET enable_seqscan = off; SET enable_bitmapscan = off`

// groupWriter is a hand-written group commit, which shows the limit of batching. It keeps every account in memory, and
// handles no duplicate, second process or failed write.
type groupWriter struct {
	conn     *pgxpool.Conn
	requests chan request
	accounts map[string]statement
}

type request struct {
	entry
	done chan error
}

// withGroupCommit returns a ledger that writes to the tables of plain, whose accounts must be empty.
func withGroupCommit(ctx context.Context, plain ledger, pool *pgxpool.Pool) (ledger, error) {
	conn, err := pool.Acquire(ctx)
	if err != nil {
		return ledger{}, err
	}
	if _, err := conn.Exec(ctx, useIndexes); err != nil {
		conn.Release()
		return ledger{}, err
	}

	w := groupWriter{conn: conn, requests: make(chan request, 1024), accounts: map[string]statement{}}
	var writing sync.WaitGroup
	writing.Go(func() { w.run(ctx) })

	stop := func() error {
		close(w.requests)
		writing.Wait()
		conn.Release()
		return plain.close()
	}
	return ledger{book: w.book, count: plain.count, close: stop}, nil
}

func (w groupWriter) book(_ context.Context, e entry) error {
	done := make(chan error, 1)
	w.requests <- request{e, done}
	return <-done
}

func (w groupWriter) run(ctx context.Context) {
	for first := range w.requests {
		runtime.Gosched() // The callers of the previous group can then join this one.

		group := []request{first}
		for len(w.requests) > 0 {
			group = append(group, <-w.requests)
		}

		err := w.write(ctx, group)
		for _, r := range group {
			r.done <- err
		}
	}
}

func (w groupWriter) write(ctx context.Context, group []request) error {
	var accounts, ids []string
	var numbers, amounts []int64
	changed := map[string]statement{}
	for _, r := range group {
		next, row, _ := book(w.accounts[r.Account], r.entry)
		w.accounts[r.Account] = next
		changed[r.Account] = next

		accounts = append(accounts, r.Account)
		ids = append(ids, r.ID)
		numbers = append(numbers, int64(row.Number))
		amounts = append(amounts, row.Cents)
	}

	var keys []string
	var entries, cents []int64
	for key, s := range changed {
		keys = append(keys, key)
		entries = append(entries, int64(s.Entries))
		cents = append(cents, s.Cents)
	}

	_, err := w.conn.Exec(ctx, writeGroup, keys, entries, cents, accounts, ids, numbers, amounts)
	return err
}
