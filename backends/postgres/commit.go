package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/stable/hint"
)

// logOp is a commit of a log, and once it is done the fence and the marks as stored.
type logOp struct {
	place
	read  backends.Fence
	state []byte
	added []durable.StoredEntry
	hints hint.Commit
	views []string // That of CommitLogWith, and then those of hints.

	compared bool // The server has compared the fence.
	fence    backends.Fence
	marks    []backends.Mark
}

// ChecksUnread implements [hint.Checker].
func (engine) ChecksUnread() {}

// newCommit returns the operation for a commit with the hints of ctx. view is empty without a function.
func (e engine) newCommit(ctx context.Context, key string, fence backends.Fence, state []byte, added []durable.StoredEntry, view string) *logOp {
	op := &logOp{place: place{e.kind, key}, read: fence, state: state, added: added, hints: hint.Of(ctx)}
	if view != "" {
		op.views = slices.Concat([]string{view}, op.hints.Views)
	}
	return op
}

// advanced reports whether the commit has advanced the checkpoint of view.
func (op *logOp) advanced(view string) bool {
	return slices.ContainsFunc(op.marks, func(m backends.Mark) bool { return m.View == view && m.Shown > op.added[0].Pos })
}

func (op *logOp) ids() []string {
	ids := make([]string, len(op.added))
	for i, entry := range op.added {
		ids[i] = entry.ID
	}
	return ids
}

func (op *logOp) size() int {
	size := len(op.state)
	for _, entry := range op.added {
		size += len(entry.ID) + len(entry.Body)
	}
	return size
}

func (d *DB) commitLogs(ctx context.Context, lock time.Duration, batch []*logOp) []error {
	return together(ctx, d, batch, func(ctx context.Context, ops []*logOp, errs []error) error {
		return committed(d.transactOnce(ctx, lock, d.storeLogs(ops, errs)...))
	})
}

// storeLogs returns the statements of commits, of which all create a log or none does. Others may come
// before the last, which flags marks. Afterwards those of ops that were written have their fence, their
// marks, and no error.
func (d *DB) storeLogs(ops []*logOp, errs []error) []statement {
	check := d.checkWitnesses(ops)
	if check == nil {
		return d.writeLogs(ops, errs)
	}
	return append(check, d.writeLogs(ops, errs)...)
}

// writeLogs is storeLogs after the check of witnesses.
func (d *DB) writeLogs(ops []*logOp, errs []error) []statement {
	if op := ops[0]; len(ops) == 1 && len(op.added) == 1 && op.read != 0 {
		return d.storeOne(op, errs)
	}
	kinds, keys := placesOf(ops)
	n := len(ops)
	fences, states, unread := make([]int64, n), make([][]byte, n), make([]bool, n)
	starts, ends := make([]int32, n), make([]int32, n)
	places, ids, bodies := make([]int64, 0, n), make([]string, 0, n), make([][]byte, 0, n)
	for i, op := range ops {
		fences[i], states[i], unread[i], starts[i] = int64(op.read), op.state, op.hints.Unread, int32(len(ids)+1)
		for _, entry := range op.added {
			places, ids, bodies = append(places, entry.Pos), append(ids, entry.ID), append(bodies, entry.Body)
		}
		ends[i] = int32(len(ids))
	}
	store := statement{d.sql.appendToLogs, []any{kinds, keys, fences, states, starts, ends, places, ids, bodies, unread}, func(rows pgx.Rows) error {
		var written, stored []int64
		if err := rows.Scan(&written, &stored, nil); err != nil {
			return err
		}
		ops[0].compared = true
		for i, n := range written {
			ops[n-1].fence, ops[n-1].marks, errs[n-1] = backends.Fence(stored[i]), nil, nil
		}
		return nil
	}}
	flag := statement{d.sql.updateMarks, advancing(ops, kinds), scanMarks(ops)}
	if ops[0].read == 0 {
		store.sql = d.sql.createLogs
		return []statement{{sql: d.sql.lockViews}, store, flag}
	}
	return []statement{store, flag}
}

// storeOne is writeLogs for one entry of an existing log.
func (d *DB) storeOne(op *logOp, errs []error) []statement {
	entry := op.added[0]
	args := []any{op.kind, op.key, int64(op.read), op.state, entry.Pos, entry.ID, entry.Body, op.hints.Unread}
	store := statement{d.sql.appendOne, args, func(rows pgx.Rows) error {
		var fence int64
		if err := rows.Scan(&fence, nil); err != nil {
			return err
		}
		if op.compared = true; fence != 0 {
			op.fence, op.marks, errs[0] = backends.Fence(fence), nil, nil
		}
		return nil
	}}
	return []statement{store, {d.sql.updateMarksOfOne, []any{op.kind, append(orNone(op.views), op.hints.Idle...), entry.Pos}, scanMarks([]*logOp{op})}}
}

// committed explains a unique violation in the store's tables. Only that of an entry's ID means
// that the entry is committed.
func committed(err error) error {
	said, ok := errors.AsType[*pgconn.PgError](err)
	switch {
	case !ok || said.Code != "23505":
	case said.ConstraintName == "entry_id":
		return fmt.Errorf("%w: %w", backends.ErrCommitted, err)
	case said.ConstraintName == "log_pkey", said.ConstraintName == "log_view_pkey":
		return &backends.Error{Class: backends.ErrRefused, Err: fmt.Errorf("%w: %w", sequenceError(said.TableName+"_id_seq"), err)}
	}
	return err
}
