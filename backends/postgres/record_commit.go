package postgres

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
)

func (e engine) Commit(
	ctx context.Context, key string, fence backends.Fence, next durable.StoredRecord,
) (durable.StoredRecord, error) {
	if err := e.checkBundled(); err != nil {
		return durable.StoredRecord{}, err
	}

	return e.commitStored(ctx, key, fence, next)
}

// commitStored is Commit for any kind.
func (e engine) commitStored(
	ctx context.Context, key string, fence backends.Fence, next durable.StoredRecord,
) (durable.StoredRecord, error) {
	group := e.updates
	if fence == 0 {
		group = e.creates
	}

	op := &commitOp{storeKey: storeKey{e.kind, key}, fence: int64(fence), record: next}
	if err := submitWrite(ctx, e, group, op, key, nil); err != nil {
		e.unconfirmed.noteFailure(key, err)
		return durable.StoredRecord{}, err // Do not read op: if ctx has ended, the group may still be writing to it.
	}
	return op.record, nil
}

func (e engine) Settle(ctx context.Context, key string, fence backends.Fence, view []byte, rows []durable.StoredRow) error {
	if err := e.checkBundled(); err != nil {
		return err
	}

	op := &settleOp{storeKey: storeKey{e.kind, key}, fence: int64(fence), view: view, rows: rows}
	return submitWrite(ctx, e, e.bundled.settles, op, key, idsOf(rows))
}

func (e engine) Put(ctx context.Context, key string, rows []durable.StoredRow) error {
	if err := e.checkBundled(); err != nil {
		return err
	}

	op := &putOp{storeKey: storeKey{e.kind, key}, rows: rows}
	return submitWrite(ctx, e, e.bundled.puts, op, key, idsOf(rows))
}

// commitOp is a commit of a record. When it is done, record has the fence and the dirty flag as stored.
type commitOp struct {
	storeKey
	fence  int64 // The fence that the record must still have, or 0 to create the record.
	record durable.StoredRecord
}

func (op *commitOp) size() int { return len(op.record.Body) }

// settleOp clears the dirty flag of a record. It also writes the record's view or its rows, if it has any.
type settleOp struct {
	storeKey
	fence int64  // The fence that the record must still have.
	view  []byte // nil leaves the stored view unchanged.
	rows  []durable.StoredRow
}

func (op *settleOp) size() int { return len(op.view) + sizeOf(op.rows) }

// putOp inserts rows into the view of a key, without a fence.
type putOp struct {
	storeKey
	rows []durable.StoredRow
}

// size counts the kind and the key once for every row, because they are sent with each.
func (op *putOp) size() int { return sizeOf(op.rows) + len(op.rows)*(len(op.kind)+len(op.key)) }

func (op *commitOp) target() lockTarget { return lockTarget{storeKey: op.storeKey, fence: op.fence} }
func (op *settleOp) target() lockTarget { return lockTarget{storeKey: op.storeKey, fence: op.fence} }
func (op *putOp) target() lockTarget    { return lockTarget{storeKey: op.storeKey, fence: neverLocked} }

func idsOf(rows []durable.StoredRow) []string {
	ids := make([]string, len(rows))
	for i, r := range rows {
		ids[i] = r.ID
	}
	return ids
}

func sizeOf(rows []durable.StoredRow) (sum int) {
	for _, r := range rows {
		sum += len(r.ID) + len(r.Body)
	}
	return sum
}

// create is the writeFunc for commits that create a record.
func (d *DB) create(ctx context.Context, lockTimeout time.Duration, batch []*commitOp) []error {
	return runBatch(ctx, d, batch, func(ctx context.Context, ops []*commitOp, errs []error) error {
		firstOp := map[storeKey]int{} // The index of the first operation for each key. Only it can create the record.
		var (
			kinds, keys []string
			behind      []bool
			bodies      [][]byte
		)
		for i, op := range ops {
			if _, taken := firstOp[op.storeKey]; !taken {
				firstOp[op.storeKey] = i
			}
			kinds = append(kinds, op.kind)
			keys = append(keys, op.key)
			behind = append(behind, op.record.Behind)
			bodies = append(bodies, op.record.Body)
		}

		scanCreated := func(rows pgx.Rows) error {
			var created storeKey
			var fence int64
			var behind bool
			if err := rows.Scan(&created.kind, &created.key, &fence, &behind); err != nil {
				return err
			}

			i := firstOp[created]
			ops[i].record.Fence = backends.Fence(fence)
			ops[i].record.Behind = behind
			errs[i] = nil
			return nil
		}
		return d.transactOnce(ctx, lockTimeout, statement{d.sql.create, []any{kinds, keys, behind, bodies}, scanCreated})
	})
}

// update is the writeFunc for commits to existing records.
func (d *DB) update(ctx context.Context, lockTimeout time.Duration, batch []*commitOp) []error {
	return runBatch(ctx, d, batch, func(ctx context.Context, ops []*commitOp, errs []error) error {
		var (
			kinds, keys []string
			fences      []int64
			behind      []bool
			bodies      [][]byte
		)
		for _, op := range ops {
			kinds = append(kinds, op.kind)
			keys = append(keys, op.key)
			fences = append(fences, op.fence)
			behind = append(behind, op.record.Behind)
			bodies = append(bodies, op.record.Body)
		}

		sql := d.sql.update
		args := []any{kinds, keys, fences, behind, bodies}
		if len(ops) == 1 {
			sql = d.sql.updateOne
			args = []any{kinds[0], keys[0], fences[0], behind[0], bodies[0]}
		}

		return d.transactOnce(ctx, lockTimeout, statement{sql, args, func(rows pgx.Rows) error {
			var n, fence int64
			var behind bool
			if err := rows.Scan(&n, &fence, &behind); err != nil {
				return err
			}

			ops[n-1].record.Fence = backends.Fence(fence)
			ops[n-1].record.Behind = behind
			errs[n-1] = nil
			return nil
		}})
	})
}

// settle is the writeFunc for projections of records.
func (t *rowTable) settle(ctx context.Context, lockTimeout time.Duration, batch []*settleOp) []error {
	return runBatch(ctx, t.db, batch, func(ctx context.Context, ops []*settleOp, errs []error) error {
		var (
			kinds, keys []string
			fences      []int64
			hasView     []bool
			views       [][]byte

			rowOps []int64 // The number of each row's operation.
			ids    []string
			bodies [][]byte
		)
		for i, op := range ops {
			kinds = append(kinds, op.kind)
			keys = append(keys, op.key)
			fences = append(fences, op.fence)
			hasView = append(hasView, op.view != nil)
			views = append(views, op.view)

			for _, r := range op.rows {
				rowOps = append(rowOps, int64(i+1))
				ids = append(ids, r.ID)
				bodies = append(bodies, r.Body)
			}
		}

		sql := t.sql.settle
		args := []any{kinds, keys, fences, hasView, views, rowOps, ids, bodies}
		if len(ops) == 1 {
			sql = t.sql.settleOne
			args = []any{kinds[0], keys[0], fences[0], hasView[0], views[0], ids, bodies}
		}

		write := statement{sql, args, func(rows pgx.Rows) error {
			var n int64
			if err := rows.Scan(&n); err != nil {
				return err
			}
			errs[n-1] = nil
			return nil
		}}
		return t.access.transactOnce(ctx, lockTimeout, appendChecks([]statement{write}, t.checks, ops)...)
	})
}

// put is the writeFunc for rows that are inserted without a fence.
func (t *rowTable) put(ctx context.Context, lockTimeout time.Duration, batch []*putOp) []error {
	return runBatch(ctx, t.db, batch, func(ctx context.Context, ops []*putOp, errs []error) error {
		var kinds, keys, ids []string
		var bodies [][]byte
		sql := t.sql.putSingles
		for _, op := range ops {
			if len(op.rows) > 1 {
				sql = t.sql.put
			}
			for _, r := range op.rows {
				kinds = append(kinds, op.kind)
				keys = append(keys, op.key)
				ids = append(ids, r.ID)
				bodies = append(bodies, r.Body)
			}
		}

		clear(errs) // A put cannot conflict: it also succeeds for rows that the view already has.
		write := statement{sql: sql, args: []any{kinds, keys, ids, bodies}}
		return t.access.transactOnce(ctx, lockTimeout, appendChecks([]statement{write}, t.checks, ops)...)
	})
}
