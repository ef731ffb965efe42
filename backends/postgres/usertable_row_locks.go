package postgres

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/postgres/internal/conns"
	"github.com/goferry/goferry/backends/postgres/internal/pgerr"
	"github.com/goferry/goferry/internal/base/hint"
	"github.com/goferry/goferry/internal/store/share"
)

// This file keeps one locked row from stopping a whole key.
//
// A trigger, a foreign key or a unique index can make an insert wait for a row that another transaction has locked. The
// key's other inputs may not need that row. So after Config.LockTimeout the commit is refused with an [indirectError], and
// a ferry splits its batch until only the blocked inputs fail. A timeout that names no row may be that of a table, which
// blocks every part. So its refusal is left as it is, and the whole batch is retried.
//
// The rest of the key waits behind the parts, so they do not wait for LockTimeout again. They know from the cause of their
// split that their batch has done so.

// rowLockError says that a commit has waited for Config.LockTimeout, and a row that it needs was still locked.
type rowLockError struct {
	table *userTable
	key   storeKey // The text omits it.
	cause error
}

func (e *rowLockError) Error() string {
	return fmt.Sprintf("table %s: another transaction has locked a row that the insert needs: %v", e.table.layout.Name(), e.cause)
}

func (e *rowLockError) Unwrap() error { return e.cause }

// commitAroundRowLocks runs op in group, which belongs to t. If a row's lock blocks op, the refusal asks for a split.
func (t *userTable) commitAroundRowLocks(ctx context.Context, group *writeGroup[*throughOp], op *throughOp) error {
	var err error
	switch {
	case t.hasWaited(ctx, op.storeKey):
		err = t.commitPart(ctx, op)
	case op.unread:
		return t.tryUnread(ctx, group, op)
	default:
		err = group.do(ctx, t.db, op)
	}

	if !waitedForRow(err) {
		return err
	}

	pgErr, _ := errors.AsType[*pgconn.PgError](err)
	cause := &rowLockError{table: t, key: op.storeKey, cause: pgerr.Redact(pgErr)}
	return &backends.Error{Class: backends.ErrRefused, Err: &indirectError{cause}}
}

// hasWaited reports whether ctx belongs to a part of a batch whose commit of key to t has timed out on a row's lock.
func (t *userTable) hasWaited(ctx context.Context, key storeKey) bool {
	earlier, ok := errors.AsType[*rowLockError](hint.SplitCause(ctx))
	return ok && earlier.table == t && earlier.key == key
}

// commitPart runs op in transactions of its own, and gives up at once on a locked row. It retries after any other lock
// timeout, but never waits long in the server: there it would hide the row from the parts of other processes.
func (t *userTable) commitPart(ctx context.Context, op *throughOp) error {
	ctx, cancel := context.WithTimeout(ctx, t.db.config.Timeout)
	defer cancel()

	attempt := func() error { return t.writeThrough(ctx, briefLockTimeout, []*throughOp{op})[0] }

	return poll(ctx, t.db.config.LockTimeout, func() (blocked bool, err error) {
		err = t.db.locks.retryGate.Run(ctx, share.Current, conns.SilenceLimit, attempt)
		return isBlocked(err) && !waitedForRow(err), err
	})
}

// tryUnread submits op only once. After a refusal its writer reads and commits again, and that commit waits for LockTimeout.
func (t *userTable) tryUnread(ctx context.Context, group *writeGroup[*throughOp], op *throughOp) error {
	if t.db.gate.Suspects(op.target().lockedKey()) { // It could block a whole batch.
		return refuseBlocked(ctx, errRowLocked)
	}

	err := group.Do(ctx, op)
	if isBlocked(err) {
		return refuseBlocked(ctx, err)
	}
	return err
}

// waitedForRow reports whether a write has certainly applied nothing, because a row other than its record was locked.
func waitedForRow(err error) bool {
	if !isBlocked(err) {
		return false
	}

	pgErr, fromServer := errors.AsType[*pgconn.PgError](err)
	return fromServer && namesRow(pgErr)
}

// The server translates an error's context, but not these parts of it, nor the word "SQL".
var (
	tupleID     = regexp.MustCompile(`\(\d+, ?\d+\)`) // As in: while updating tuple (0,1) in relation "invoice".
	recordTable = regexp.MustCompile(`\brecord\b`)
)

// namesRow reports whether a lock timeout is about a single row, which is not the key's record. The server names a row only
// to the first session that waits for it. The others get the same error as for a table or an advisory lock.
func namesRow(pgErr *pgconn.PgError) bool {
	innermost, _, hasCaller := strings.Cut(pgerr.Context(pgErr), "\n")

	switch {
	case pgErr.Routine == "heap_lock_tuple" || pgErr.Routine == "heapam_tuple_lock": // FOR UPDATE NOWAIT
		return true
	case pgErr.Routine != "ProcessInterrupts": // A RAISE, or LOCK TABLE NOWAIT.
		return false
	case strings.Contains(innermost, "SQL"): // It quotes a statement, which may have something like a tuple's ID.
		return false
	case !hasCaller && recordTable.MatchString(innermost):
		return false
	}
	return tupleID.MatchString(innermost)
}
