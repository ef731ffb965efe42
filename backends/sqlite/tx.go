package sqlite

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"sync/atomic"

	sqlite3 "modernc.org/sqlite"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
)

// Tx is the transaction of a view made by projected.InTx, without its end. It is not for several
// goroutines, and not for later. A statement that fails is the end of it: nothing is written then,
// whatever the function returns. That includes a query that fails on a later row, and COMMIT or
// ROLLBACK. Rows that are still open when the function returns are closed.
//
// It is the transaction of other writes too: while the function runs, nothing else is written to
// the file. So if other writes wait, its context is cancelled after a second at first, and sooner if views have
// just hung.
type Tx struct {
	tx      *tx
	err     error        // Why the transaction cannot go on. SQLite may have rolled it back.
	queries *[]*sql.Rows // A pointer, so that Tx stays comparable.
}

// Exec runs a statement that returns no rows.
func (t *Tx) Exec(ctx context.Context, query string, args ...any) (sql.Result, error) {
	if t.err != nil {
		return nil, t.err
	}
	result, err := t.tx.exec(ctx, query, args...)
	t.err = err
	return result, err
}

// Query runs a statement that returns rows.
func (t *Tx) Query(ctx context.Context, query string, args ...any) (*sql.Rows, error) {
	if t.err != nil {
		return nil, t.err
	}
	rows, err := t.tx.QueryContext(ctx, query, args...)
	t.err = err
	if err == nil {
		*t.queries = append(*t.queries, rows)
	}
	return rows, err
}

// finish closes the queries of a view that ran with ctx, and returns its first failure.
func (t *Tx) finish(ctx context.Context) error {
	err := t.err
	for _, rows := range *t.queries {
		err = cmp.Or(err, rows.Close(), rowsErr(ctx, rows))
	}
	return err
}

// rowsErr returns the error that ended closed rows. Err alone may also report a context that the
// view cancelled after closing them, as a deferred cancel does; Columns does not.
func rowsErr(ctx context.Context, rows *sql.Rows) error {
	err := rows.Err()
	if errors.Is(err, context.Canceled) && ctx.Err() == nil {
		if _, cause := rows.Columns(); !errors.Is(cause, context.Canceled) {
			return nil
		}
	}
	return err
}

var _ durable.TxEngine = engine{}

func (e engine) CommitLogWith(
	ctx context.Context, key string, fence backends.Fence, state []byte, added []durable.StoredEntry,
	view string, write func(ctx context.Context, tx any) error,
) (backends.Fence, []backends.Mark, error) {
	ctx, run := e.guard(ctx, key, view, write)
	return e.commitLog(ctx, key, fence, state, added, func(tx *tx, log int64) error {
		if moved, err := tx.changed(showAdded, log, e.kind, view, added[0].Pos); err != nil || moved == 0 {
			return err // The view lacks other entries, and gets all of them later.
		}
		return run(tx)
	})
}

func (e engine) MoveMarkWith(ctx context.Context, key string, read backends.Mark, move backends.Move, write func(ctx context.Context, tx any) error) (backends.Mark, error) {
	ctx, run := e.guard(ctx, key, read.View, write)
	return e.moveMark(ctx, key, read, move, run)
}

// run runs write between two statements that only succeed together in one transaction. If it fails,
// the others in the transaction are run again without it.
func (t *tx) run(ctx context.Context, write func(ctx context.Context, tx any) error) error {
	if _, err := t.exec(context.Background(), "SAVEPOINT view"); err != nil {
		return err
	}
	err := t.withoutCommit(func() error {
		given := &Tx{tx: t, queries: new([]*sql.Rows)}
		err := write(ctx, given)
		return cmp.Or(err, given.finish(ctx))
	})
	if err == nil {
		_, err = t.exec(context.Background(), "RELEASE view")
	}
	if err == nil {
		err = t.checkDeferred()
	}
	if err == nil {
		return nil
	}
	return &backends.Error{Class: backends.ErrRefused, Err: classifyView(err)}
}

var errViewCommit = errors.New("sqlite: a view must not end its transaction")

// withoutCommit runs view with a hook that turns any commit into a rollback. A COMMIT by the view
// would store writes that are then reported as rejected, including those of other callers.
func (t *tx) withoutCommit(view func() error) error {
	var vetoed atomic.Bool
	veto := func() int32 {
		vetoed.Store(true)
		return 1
	}
	if err := t.setCommitHook(veto); err != nil {
		return err
	}
	err := view()
	if vetoed.Load() {
		err = errViewCommit // SQLite reports a constraint violation, which would blame the entry.
	}
	return cmp.Or(err, t.setCommitHook(nil))
}

func (t *tx) setCommitHook(hook sqlite3.CommitHookFn) error {
	return t.conn.Raw(func(conn any) error {
		conn.(sqlite3.HookRegisterer).RegisterCommitHook(hook)
		return nil
	})
}

// checkDeferred reports a violated deferred foreign key now. At COMMIT it would fail every write
// of the transaction.
func (t *tx) checkDeferred() error {
	return t.conn.Raw(func(conn any) error {
		violated, _, err := conn.(sqlite3.DBStatus).Status(sqlite3.DBStatusDeferredFKs, false)
		if violated > 0 {
			return fmt.Errorf("%w: deferred FOREIGN KEY constraint failed", backends.ErrInvalid)
		}
		return err
	})
}

// isDone reports whether err has its class.
func isDone(err error) bool {
	_, done := errors.AsType[*backends.Error](err)
	return done
}
