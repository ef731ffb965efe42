package postgres

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/stable/hint"
)

var (
	_ hint.RowCommitter[backends.Fence, durable.StoredRow]    = engine{}
	_ hint.UnreadCommitter[backends.Fence, durable.StoredRow] = engine{}
)

// throughOp is a commit of a record together with its rows.
type throughOp struct {
	storeKey
	fence  int64 // The fence that the record must still have, or 0 to create the record.
	body   []byte
	rows   []durable.StoredRow
	unread bool // The writer has skipped its read.

	newFence backends.Fence
}

func (op *throughOp) size() int { return len(op.body) + sizeOf(op.rows) }

func (op *throughOp) target() lockTarget { return lockTarget{storeKey: op.storeKey, fence: op.fence} }

// CommitWithRows implements [hint.RowCommitter].
//
// Unlike the writes of a writeGroup, it is refused if a lock blocks it. The lock may be on the rows alone, as during
// CREATE INDEX, and then the caller's Commit succeeds at once. If the record is locked, that Commit does the waiting.
func (e engine) CommitWithRows(
	ctx context.Context, key string, fence backends.Fence, body []byte, rows []durable.StoredRow,
) (backends.Fence, error) {
	if err := e.checkBundled(); err != nil {
		return 0, err
	}

	op := &throughOp{storeKey: storeKey{e.kind, key}, fence: int64(fence), body: body, rows: rows}
	return e.commitThrough(ctx, e.bundled, op)
}

// CommitUnread implements [hint.UnreadCommitter]. It shares its transactions with CommitWithRows.
func (e engine) CommitUnread(
	ctx context.Context, key string, fence backends.Fence, body []byte, rows []durable.StoredRow,
) (backends.Fence, error) {
	if err := e.checkBundled(); err != nil {
		return 0, err
	}

	op := &throughOp{storeKey: storeKey{e.kind, key}, fence: int64(fence), body: body, rows: rows, unread: true}
	return e.commitThrough(ctx, e.bundled, op)
}

func (e engine) commitThrough(ctx context.Context, table *rowTable, op *throughOp) (backends.Fence, error) {
	if err := e.checkWrite(op.key, op.size(), idsOf(op.rows)); err != nil {
		return 0, classify(ctx, err)
	}

	if err := classify(ctx, table.access.submitThrough(ctx, op)); err != nil {
		e.unconfirmed.noteFailure(op.key, err)
		return 0, err // Do not read op: if ctx has ended, the group may still be writing to it.
	}
	return op.newFence, nil
}

// submitThrough implements [rowAccess].
func (d *DB) submitThrough(ctx context.Context, op *throughOp) error {
	// A record that was locked the last time could make the whole batch time out.
	if d.gate.Suspects(lockTarget{storeKey: op.storeKey}.lockedKey()) {
		return refuseBlocked(ctx, errRowLocked)
	}

	group := d.throughUpdates
	if op.fence == 0 {
		group = d.throughCreates
	}
	return group.Do(ctx, op)
}

// writeThrough runs a batch in which either all operations create a record, or none does.
func (d *DB) writeThrough(ctx context.Context, batch []*throughOp) []error {
	return runBatch(ctx, d, batch, func(ctx context.Context, ops []*throughOp, errs []error) error {
		return d.transactOrRefuse(ctx, d.bundled.throughWrite(ops, errs))
	})
}

// throughWrite returns the statement that writes ops, and sets errs[i] to nil if ops[i] succeeds.
func (t *rowTable) throughWrite(ops []*throughOp, errs []error) statement {
	sql, args := t.throughStatement(ops)
	return statement{sql, args, func(rows pgx.Rows) error {
		var n, fence int64
		if err := rows.Scan(&n, &fence); err != nil {
			return err
		}

		ops[n-1].newFence = backends.Fence(fence)
		errs[n-1] = nil
		return nil
	}}
}

// throughStatement returns the SQL and the arguments that write ops.
func (t *rowTable) throughStatement(ops []*throughOp) (sql string, args []any) {
	first := ops[0]
	if first.fence == 0 {
		return t.sql.through.create, throughArrays(ops)
	}

	if len(ops) == 1 && len(first.rows) == 1 {
		args = []any{first.kind, first.key, first.fence, first.body, first.rows[0].ID, first.rows[0].Body}
		if first.unread {
			return t.sql.through.updateOneUnread, args
		}
		return t.sql.through.updateOne, args
	}

	unread := make([]bool, len(ops))
	for i, op := range ops {
		unread[i] = op.unread
	}
	if slices.Contains(unread, true) {
		return t.sql.through.updateUnread, append(throughArrays(ops), unread)
	}
	return t.sql.through.update, throughArrays(ops)
}

// throughArrays returns the arguments that all statements for several operations have.
func throughArrays(ops []*throughOp) []any {
	var (
		fences []int64
		bodies [][]byte

		rowOps    []int64 // The number of each row's operation.
		ids       []string
		rowBodies [][]byte
	)
	for i, op := range ops {
		fences = append(fences, op.fence)
		bodies = append(bodies, op.body)

		for _, r := range op.rows {
			rowOps = append(rowOps, int64(i+1))
			ids = append(ids, r.ID)
			rowBodies = append(rowBodies, r.Body)
		}
	}

	kinds, keys := kindsAndKeys(ops)
	return []any{kinds, keys, fences, bodies, rowOps, ids, rowBodies}
}
