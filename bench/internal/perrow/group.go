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

	lockFreeAccounts = `SELECT found.* FROM unnest($1::text[]) AS op (id),
	LATERAL (SELECT * FROM account WHERE id = op.id FOR NO KEY UPDATE SKIP LOCKED) AS found`

	findDuplicates = `SELECT found.* FROM unnest($1::text[], $2::text[]) AS op (account, id),
	LATERAL (SELECT account, id FROM line WHERE account = op.account AND id = op.id OFFSET 0) AS found`

	writeGroup = `WITH updated AS (
	UPDATE account SET entries = op.entries, cents = op.cents
	FROM unnest($1::text[], $2::bigint[], $3::bigint[]) AS op (id, entries, cents) WHERE account.id = ANY (ARRAY[op.id])
)
INSERT INTO line SELECT * FROM unnest($4::text[], $5::text[], $6::bigint[], $7::bigint[])`
)

// groupWriter is a hand-written group commit, which shows the limit of batching. It handles no failure, and has three ways:
//
//   - waiting locks the accounts of a group and finds its duplicates, and writes in a second round trip.
//   - skipping leaves the accounts that another process has locked to its next group. It waits if it has got none.
//   - alone keeps the accounts in memory and only writes. As in the baselines, a duplicate would violate the primary key.
type groupWriter struct {
	way      string
	conn     *pgxpool.Conn
	requests chan request
	known    map[string]statement // The accounts, if it is alone.
}

type request struct {
	entry
	done chan error
}

// withGroupCommit returns a ledger that writes the baselines' tables on one connection of pool.
func withGroupCommit(ctx context.Context, pool *pgxpool.Pool, way string) (ledger, error) {
	conn, err := pool.Acquire(ctx)
	if err != nil {
		return ledger{}, err
	}
	if _, err := conn.Exec(ctx, useIndexes); err != nil {
		conn.Release()
		return ledger{}, err
	}

	w := groupWriter{way: way, conn: conn, requests: make(chan request, 1024), known: map[string]statement{}}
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
		group, skip := []request{first}, w.way == skipping
		for len(group) > 0 {
			group = w.gather(group)
			left := w.commit(ctx, group, skip)
			group, skip = left, w.way == skipping && len(left) < len(group)
		}
	}
}

// gather adds the waiting requests to a group. It yields, so that the callers of the previous group can join.
func (w groupWriter) gather(group []request) []request {
	for {
		runtime.Gosched()
		if len(w.requests) == 0 {
			return group
		}
		for range len(w.requests) {
			group = append(group, <-w.requests)
		}
	}
}

// commit answers the requests of a group, except those whose accounts it has skipped. It returns those.
func (w groupWriter) commit(ctx context.Context, group []request, skip bool) (left []request) {
	if w.way == alone {
		var batch pgx.Batch
		queueWrite(&batch, group, w.known, map[lineID]bool{})
		answer(group, w.conn.SendBatch(ctx, &batch).Close())
		return nil
	}

	states, present, err := w.read(ctx, group, skip)
	if err != nil {
		answer(group, err)
		return nil
	}

	var locked []request
	for _, r := range group {
		if _, ok := states[r.Account]; ok {
			locked = append(locked, r)
		} else {
			left = append(left, r)
		}
	}

	var batch pgx.Batch
	queueWrite(&batch, locked, states, present)
	batch.Queue("COMMIT")
	answer(locked, w.conn.SendBatch(ctx, &batch).Close())
	return left
}

func answer(group []request, err error) {
	for _, r := range group {
		r.done <- err
	}
}

// lineID is the primary key of a line.
type lineID struct{ account, id string }

// read begins a transaction, and returns the states of the accounts that it has locked, and the lines that exist already.
func (w groupWriter) read(ctx context.Context, group []request, skip bool) (map[string]statement, map[lineID]bool, error) {
	var accounts, ids []string
	for _, r := range group {
		accounts, ids = append(accounts, r.Account), append(ids, r.ID)
	}
	sorted := slices.Compact(slices.Sorted(slices.Values(accounts))) // One order in all processes prevents deadlocks.

	lock := lockAccounts
	if skip {
		lock = lockFreeAccounts
	}

	states, present := map[string]statement{}, map[lineID]bool{}
	var batch pgx.Batch
	batch.Queue("BEGIN")
	batch.Queue(lock, sorted).Query(func(rows pgx.Rows) error {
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

// queueWrite books the new entries of a group to states, and queues the statement that stores them.
func queueWrite(batch *pgx.Batch, group []request, states map[string]statement, present map[lineID]bool) {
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
	if len(accounts) == 0 {
		return
	}

	keys := slices.Compact(slices.Sorted(slices.Values(accounts)))
	var entries, cents []int64
	for _, key := range keys {
		entries, cents = append(entries, int64(states[key].Entries)), append(cents, states[key].Cents)
	}
	batch.Queue(writeGroup, keys, entries, cents, accounts, ids, numbers, amounts)
}
