package perrow

import (
	"context"
	"runtime"
	"slices"
	"sync"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

// The statements of a group commit.
const (
	// useIndexes makes the server plan the others once, with an index lookup per account.
	useIndexes = `SET plan_cache_mode = force_generic_plan; SET enable_seqscan = off; SET enable_bitmapscan = off; SET jit = off`

	lockAccounts = `SELECT found.* FROM unnest($1::text[]) AS op (id),
	LATERAL (SELECT * FROM account WHERE id = op.id FOR NO KEY UPDATE) AS found`

	findDuplicates = `SELECT found.* FROM unnest($1::text[], $2::text[]) AS op (account, id),
	LATERAL (SELECT account, id FROM line WHERE account = op.account AND id = op.id OFFSET 0) AS found`

	writeGroup = `WITH updated AS (
	UPDATE account SET entries = op.entries, cents = op.cents
	FROM unnest($1::text[], $2::bigint[], $3::bigint[]) AS op (id, entries, cents) WHERE account.id = ANY (ARRAY[op.id])
)
INSERT INTO line SELECT * FROM unnest($4::text[], $5::text[], $6::bigint[], $7::bigint[])`
)

// groupWriter is a hand-written group commit, which shows the limit of batching. It finds duplicates and is correct in
// several processes, but handles no failure.
type groupWriter struct {
	conn     *pgxpool.Conn
	requests chan request
}

type request struct {
	entry
	done chan error
}

// withGroupCommit returns a ledger that writes the baselines' tables on one connection of pool.
func withGroupCommit(ctx context.Context, pool *pgxpool.Pool) (ledger, error) {
	conn, err := pool.Acquire(ctx)
	if err != nil {
		return ledger{}, err
	}
	if _, err := conn.Exec(ctx, useIndexes); err != nil {
		conn.Release()
		return ledger{}, err
	}

	w := groupWriter{conn: conn, requests: make(chan request, 1024)}
	var writing sync.WaitGroup
	writing.Go(func() { w.run(ctx) })

	stop := func() error {
		close(w.requests)
		writing.Wait()
		conn.Release()
		return nil
	}
	return ledger{book: w.book, close: stop}, nil
}

func (w groupWriter) book(_ context.Context, e entry) error {
	done := make(chan error, 1)
	w.requests <- request{e, done}
	return <-done
}

func (w groupWriter) run(ctx context.Context) {
	for first := range w.requests {
		group := []request{first}
		for runtime.Gosched(); len(w.requests) > 0; runtime.Gosched() { // The callers of the previous group can then join this one.
			for len(w.requests) > 0 {
				group = append(group, <-w.requests)
			}
		}

		states, present, err := w.read(ctx, group)
		if err == nil {
			err = w.write(ctx, group, states, present)
		}
		for _, r := range group {
			r.done <- err
		}
	}
}

// lineID is the primary key of a line.
type lineID struct{ account, id string }

// read begins a transaction, locks the accounts of a group, and returns their states and the lines that exist already.
func (w groupWriter) read(ctx context.Context, group []request) (map[string]statement, map[lineID]bool, error) {
	var accounts, ids []string
	for _, r := range group {
		accounts, ids = append(accounts, r.Account), append(ids, r.ID)
	}
	sorted := slices.Compact(slices.Sorted(slices.Values(accounts))) // One order in all processes prevents deadlocks.

	states, present := map[string]statement{}, map[lineID]bool{}
	var batch pgx.Batch
	batch.Queue("BEGIN")
	batch.Queue(lockAccounts, sorted).Query(func(rows pgx.Rows) error {
		var key string
		var s statement
		_, err := pgx.ForEachRow(rows, []any{&key, &s.Entries, &s.Cents}, func() error { states[key] = s; return nil })
		return err
	})
	batch.Queue(findDuplicates, accounts, ids).Query(func(rows pgx.Rows) error {
		var line lineID
		_, err := pgx.ForEachRow(rows, []any{&line.account, &line.id}, func() error { present[line] = true; return nil })
		return err
	})
	return states, present, w.conn.SendBatch(ctx, &batch).Close()
}

// write books the new entries of a group, and commits.
func (w groupWriter) write(ctx context.Context, group []request, states map[string]statement, present map[lineID]bool) error {
	var accounts, ids []string
	var numbers, amounts []int64
	for _, r := range group {
		line := lineID{r.Account, r.ID}
		if present[line] {
			continue
		}
		present[line] = true

		next, row, _ := book(states[r.Account], r.entry)
		states[r.Account] = next
		accounts, ids = append(accounts, r.Account), append(ids, r.ID)
		numbers, amounts = append(numbers, int64(row.Number)), append(amounts, row.Cents)
	}

	var keys []string
	var entries, cents []int64
	for key, s := range states {
		keys, entries, cents = append(keys, key), append(entries, int64(s.Entries)), append(cents, s.Cents)
	}

	var batch pgx.Batch
	batch.Queue(writeGroup, keys, entries, cents, accounts, ids, numbers, amounts)
	batch.Queue("COMMIT")
	return w.conn.SendBatch(ctx, &batch).Close()
}
