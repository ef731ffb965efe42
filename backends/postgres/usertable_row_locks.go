package postgres

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/postgres/internal/conns"
	"github.com/goferry/goferry/backends/postgres/internal/pgerr"
	"github.com/goferry/goferry/internal/stable/share"
)

// This file keeps one locked row from stopping a whole key.
//
// A trigger, a foreign key or a unique index can make an insert wait for a row that another transaction has locked. The
// key's other inputs may not need that row. So after Config.LockTimeout the write is refused with an [indirectError], and
// its caller splits it until only the blocked rows fail. A lock on a table or on the key's record blocks every part, so
// those refusals are left as they are, and the whole batch is retried.
//
// Splitting n blocked rows takes 2n-1 writes, behind which the rest of the key waits. If each of them waited for
// LockTimeout again, a hundred inputs would hold up their key for minutes. So a row waits that long only once, and
// [waitedRows] remembers which have.

// tableInsert is a write that inserts rows of one key into a [userTable].
type tableInsert interface {
	rowWrite
	rowInsert
}

// insertInto runs op in group, which belongs to t. answersRows says that a refusal of a single row is that row's answer, and
// not a reason for the caller to try another way.
func insertInto[T tableInsert](ctx context.Context, t *userTable, group *writeGroup[T], op T, answersRows bool) error {
	key := op.location().key
	rows, _ := op.inserts()

	var err error
	var rowIsLocked bool

	isPart := t.waited.hasAll(key, rows)
	if isPart {
		err = runBriefly(ctx, t.db, group, op)
		rowIsLocked = t.db.waitedForRow(ctx, err)
	}

	blockedOtherwise := isBlocked(err) && !rowIsLocked
	if !isPart || blockedOtherwise {
		err = group.do(ctx, t.db, op)
		rowIsLocked = t.db.waitedForRow(ctx, err)
	}

	if !rowIsLocked {
		if err == nil {
			t.waited.remove(key, rows)
		}
		return err
	}

	switch {
	case answersRows && len(rows) == 1: // If it is submitted again, it waits again.
		t.waited.remove(key, rows)
	case !isPart:
		t.waited.add(key, rows, t.db.config.Timeout)
	}

	pgErr, _ := errors.AsType[*pgconn.PgError](err)
	cause := fmt.Errorf("table %s: another transaction has locked a row that the insert needs: %w", t.layout.Name(), pgerr.Redact(pgErr))
	return &backends.Error{Class: backends.ErrRefused, Err: &indirectError{cause}}
}

// runBriefly makes one attempt at op, in a transaction of its own, because it is likely to be blocked.
func runBriefly[T rowWrite](ctx context.Context, d *DB, group *writeGroup[T], op T) error {
	ctx, cancel := context.WithTimeout(ctx, d.config.Timeout)
	defer cancel()

	return d.locks.retryGate.Run(ctx, share.Current, conns.SilenceLimit, func() error {
		return group.run(ctx, briefLockTimeout, []T{op})[0]
	})
}

// waitedForRow reports whether a write has certainly applied nothing, because a row other than its record was locked.
func (d *DB) waitedForRow(ctx context.Context, err error) bool {
	if !isBlocked(err) {
		return false
	}
	pgErr, fromServer := errors.AsType[*pgconn.PgError](err)
	if !fromServer {
		return false
	}

	kind := lockKindOf(pgErr)
	return kind == rowLock || kind == unnamedLock && d.onlyRowsAreContended(ctx)
}

// lockKind is what a lock timeout says about its lock.
type lockKind int

const (
	otherLock   lockKind = iota // It blocks the write whatever its rows are.
	rowLock                     // It is on a single row, which is not the key's record.
	unnamedLock                 // A trigger or a foreign key has waited, and the server does not say for what.
)

// The server translates an error's context, but not these parts of it, nor the word "SQL".
var (
	tupleID     = regexp.MustCompile(`\(\d+, ?\d+\)`) // As in: while updating tuple (0,1) in relation "invoice".
	recordTable = regexp.MustCompile(`\brecord\b`)
)

func lockKindOf(pgErr *pgconn.PgError) lockKind {
	innermost, _, hasCaller := strings.Cut(pgErr.Where, "\n")
	inStatement := strings.Contains(innermost, "SQL") // The statement that it quotes may have something like a tuple's ID.

	switch {
	case pgErr.Routine == "heap_lock_tuple" || pgErr.Routine == "heapam_tuple_lock": // FOR UPDATE NOWAIT
		return rowLock
	case pgErr.Routine != "ProcessInterrupts": // A RAISE, or LOCK TABLE NOWAIT.
		return otherLock
	case inStatement:
		return unnamedLock
	case !tupleID.MatchString(innermost):
		return otherLock
	case !hasCaller && recordTable.MatchString(innermost):
		return otherLock
	}
	return rowLock
}

// findRowQueue returns whether a session of this database waits for a row, while none holds or awaits a lock that keeps
// writers out of a table. The first session that waits for a row holds a lock of the type "tuple".
const findRowQueue = `
SELECT coalesce(bool_or(locktype = 'tuple') AND NOT bool_or(
	locktype = 'relation' AND mode IN ('ShareLock', 'ShareRowExclusiveLock', 'ExclusiveLock', 'AccessExclusiveLock')
), false)
FROM pg_locks WHERE database = (SELECT oid FROM pg_database WHERE datname = current_database())`

// onlyRowsAreContended decides an [unnamedLock]. The server names a row only to the first session that waits for it, and
// the others get the same error as for a locked table. In doubt it returns false, with which no input fails early.
func (d *DB) onlyRowsAreContended(ctx context.Context) bool {
	var onlyRows bool
	scan := func(rows pgx.Rows) error { return rows.Scan(&onlyRows) }

	_, err := d.query(ctx, statement{sql: findRowQueue, each: scan})
	return err == nil && onlyRows
}

// waitedRows has the rows that have waited for a row's lock together, and have no answer yet. It decides only how long a
// write waits. The zero value is ready for use.
type waitedRows struct {
	mu   sync.Mutex
	keys map[string]*waitedIDs // guarded by mu
}

type waitedIDs struct {
	ids map[string]bool
	// until is when they are forgotten. Their callers may have left, and then no part of them comes.
	until time.Time
}

// add remembers rows for so long, and forgets those whose time is over.
func (w *waitedRows) add(key string, rows []durable.StoredRow, lifetime time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()

	now := time.Now()
	maps.DeleteFunc(w.keys, func(_ string, waited *waitedIDs) bool { return now.After(waited.until) })

	if w.keys == nil {
		w.keys = map[string]*waitedIDs{}
	}
	waited := w.keys[key]
	if waited == nil {
		waited = &waitedIDs{ids: map[string]bool{}, until: now.Add(lifetime)}
		w.keys[strings.Clone(key)] = waited
	}

	for _, row := range rows {
		waited.ids[strings.Clone(row.ID)] = true
	}
}

// hasAll reports whether there are rows, and each of them has waited.
func (w *waitedRows) hasAll(key string, rows []durable.StoredRow) bool {
	w.mu.Lock()
	defer w.mu.Unlock()

	waited := w.keys[key]
	if waited == nil || len(rows) == 0 || time.Now().After(waited.until) {
		return false
	}
	return !slices.ContainsFunc(rows, func(row durable.StoredRow) bool { return !waited.ids[row.ID] })
}

func (w *waitedRows) remove(key string, rows []durable.StoredRow) {
	w.mu.Lock()
	defer w.mu.Unlock()

	waited := w.keys[key]
	if waited == nil {
		return
	}

	for _, row := range rows {
		delete(waited.ids, row.ID)
	}
	if len(waited.ids) == 0 {
		delete(w.keys, key)
	}
}
