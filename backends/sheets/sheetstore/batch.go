package sheetstore

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"slices"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/internal/settle"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/base/congestion"
)

// lane groups the operations that share requests. Reads have their own, so that they go on while
// writes wait in the queue.
type lane struct {
	table  string
	writes bool
}

// operation is a read, or a write that depends on what is read.
type operation struct {
	lane  lane
	needs sheets.Selection
	// plan returns the changes of a write, and is nil for a read. It may be called several times.
	plan func(snapshot) ([]change, error)
}

type result struct {
	seen snapshot // of a read; shared with other callers
	err  error
}

func (db *DB) read(ctx context.Context, table string, needs sheets.Selection) (snapshot, error) {
	r, err := db.await(ctx, operation{lane: lane{table: table}, needs: needs})
	if err != nil {
		return nil, batchFailure(err, false)
	}
	return r.seen, r.err
}

// write applies the changes of plan atomically, and only to the versions of the rows that plan saw.
// If write fails, plan may still be running.
func (db *DB) write(ctx context.Context, table string, needs sheets.Selection, plan func(snapshot) ([]change, error)) error {
	r, err := db.await(ctx, operation{lane{table, true}, needs, plan})
	if err != nil {
		return batchFailure(err, !failure.IsNotWritten(err))
	}
	return r.err
}

// await adds op to a batch and waits for its result. If the time ends in an outage or behind the quota, the error
// says so, as does that of a caller who leaves the pipeline's ferry meanwhile.
func (db *DB) await(ctx context.Context, op operation) (result, error) {
	defer congestion.Announce(ctx, db.causeOfDelay)()

	if op.lane.writes {
		db.flights.gather(ctx, op.lane.table)
	}
	r, err := db.lanes.Submit(ctx, op)
	if err != nil {
		return result{}, congestion.Explain(settle.WithoutOutcome(err), db.causeOfDelay())
	}
	return r, nil
}

// causeOfDelay prefers an outage, because its retries also use up the quota.
func (db *DB) causeOfDelay() error { return cmp.Or(db.queue.Outage(), db.queue.Congestion()) }

// call runs a batch, in as many transactions as its size and other processes make necessary.
func (db *DB) call(ctx context.Context, l lane, ops []operation) ([]result, error) {
	defer db.flights.begin(l)()
	if !l.writes {
		seen, err := db.load(ctx, ops)
		return slices.Repeat([]result{{seen, err}}, len(ops)), nil
	}
	var results []result
	for len(results) < len(ops) {
		results = append(results, db.transact(ctx, ops[len(results):])...)
	}
	return results, nil
}

// load reads what ops need, in one request.
func (db *DB) load(ctx context.Context, ops []operation) (snapshot, error) {
	all := sheets.Selection{Keys: map[string][]string{}, Linearizable: true}
	all.Columns = ops[0].needs.Columns // Those of one lane are the same.
	for _, op := range ops {
		all.Tables = append(all.Tables, op.needs.Tables...)
		for table, keys := range op.needs.Keys {
			all.Keys[table] = append(all.Keys[table], keys...)
		}
	}
	tables, err := db.queue.ReadRows(ctx, all)
	if err != nil {
		return nil, batchFailure(err, false)
	}
	return newSnapshot(tables), nil
}

// transact runs as many of ops as fit one transaction, and returns their results. It returns none if
// another process wrote first. Conflicts are found by the read, not left to the queue, where each
// would remain as a failed transaction.
func (db *DB) transact(ctx context.Context, ops []operation) []result {
	seen, err := db.load(ctx, ops)
	if err != nil {
		return slices.Repeat([]result{{err: err}}, len(ops))
	}
	tasks, results := planAll(seen, ops)
	if len(tasks) == 0 {
		return results
	}
	switch err := db.submit(ctx, sheets.Transaction{ID: rand.Text(), Tasks: tasks}); {
	case errors.Is(err, errOvertaken):
		return nil
	case err != nil: // Also for those that wrote nothing: they saw the changes of the others.
		return slices.Repeat([]result{{err: err}}, len(results))
	}
	return results
}

// planAll plans operations until a request is full. Each sees the changes of those before it.
func planAll(seen snapshot, ops []operation) (all []sheets.Task, results []result) {
	total := 0
	for _, op := range ops {
		changes, err := op.plan(seen)
		if err != nil || len(changes) == 0 {
			results = append(results, result{err: err})
			continue
		}
		tasks, size, err := seen.tasks(changes...)
		if total += size; total > maxBytes && len(all) > 0 {
			break
		}
		if err == nil {
			all = append(all, tasks...)
			seen.apply(changes)
		}
		results = append(results, result{err: err})
	}
	return all, results
}

func (db *DB) submit(ctx context.Context, tx sheets.Transaction) error {
	verdict, queued, err := settle.Submit(ctx, false, func(ctx context.Context) (sheets.Outcome, error) {
		return db.queue.Submit(ctx, tx)
	})
	switch {
	case err != nil:
		return batchFailure(err, queued)
	case verdict.Status == sheets.StatusDone:
		return nil
	case verdict.Code == sheets.CodeConflict:
		return errOvertaken
	}
	// The outcome is unknown because an operator may still reset the transaction.
	return batchFailure(&sheets.Error{Code: verdict.Code, Transaction: tx.ID, Detail: "the transaction failed"}, true)
}
