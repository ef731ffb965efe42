package sqlite

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"maps"
	"sync/atomic"

	sqlite3 "modernc.org/sqlite"
)

// maxViewStmts limits how many of the views' SQL statements a session keeps compiled.
const maxViewStmts = 64

// session is the writing connection with its compiled statements. DB.writeLock guards it.
//
// The session keeps the connection checked out of the pool DB.writer, and runs transactions with prepared BEGIN and
// COMMIT statements instead of a sql.Tx. A sql.Tx would compile BEGIN, COMMIT and the statements of views each time,
// and start a goroutine for each query.
type session struct {
	*sql.Conn
	stmts     statements           // This package's statements.
	viewStmts map[string]*sql.Stmt // The statements that views have executed, by their text.

	// These flags serve the hooks onCommit and onRollback, which veto a COMMIT by a view and notice a rollback. Without
	// the veto, the view would commit the shared transaction, including other callers' writes, and those writes would
	// then be reported as rejected although they are stored.
	inView     atomic.Bool // The function of a view is running.
	vetoed     atomic.Bool // The view has tried to commit.
	rolledBack atomic.Bool // The transaction was rolled back since the view began.
}

// sessionLocked returns the session. If there is none, it takes the writing connection out of its pool and
// sets one up. The caller holds d.writeLock.
func (d *DB) sessionLocked(ctx context.Context) (*session, error) {
	if d.session != nil {
		return d.session, nil
	}

	conn, err := d.writer.Conn(ctx)
	if err != nil {
		return nil, d.stopIfMoved(err)
	}

	d.session = &session{Conn: conn, viewStmts: map[string]*sql.Stmt{}}
	if err := d.session.setUp(ctx, d.version); err != nil {
		return nil, errors.Join(err, d.releaseSessionLocked())
	}
	return d.session, nil
}

// setUp prepares the statements for the given version of the schema, and installs the hooks.
func (s *session) setUp(ctx context.Context, version int) error {
	queries := maps.Clone(writeSQL)
	for _, lookup := range []statement{selectLog, selectRecordAndRow} { // For readOnIdleWriter.
		queries[lookup] = readSQL[lookup]
	}
	if err := s.stmts.prepare(ctx, s.Conn, queries, version); err != nil {
		return err
	}

	return s.setHooks(s.onCommit, s.onRollback)
}

// releaseSessionLocked ends the session, if there is one, and returns the connection to its pool. The pool
// closes a connection that was interrupted. The caller holds d.writeLock.
func (d *DB) releaseSessionLocked() error {
	s := d.session
	if s == nil {
		return nil
	}

	d.session = nil
	s.closeViewStmts()
	if err := s.setHooks(nil, nil); err != nil {
		return nil // The connection is closed already.
	}
	return errors.Join(s.stmts.close(), s.Close())
}

// rollBackLocked rolls back a transaction that has failed, unless SQLite has already done so. It returns no error,
// because without a COMMIT nothing is written. If the ROLLBACK fails or the connection has become unusable,
// rollBackLocked releases the session, and the next write sets up a new one. The caller holds d.writeLock.
func (d *DB) rollBackLocked() {
	d.session.inView.Store(false)

	_, err := d.session.stmts[rollback].Exec()
	if err != nil || !d.session.isValid() {
		d.releaseSessionLocked()
	}
}

// isValid reports whether the driver considers the connection usable. An interrupted connection is not.
func (s *session) isValid() (valid bool) {
	s.Raw(func(conn any) error {
		valid = conn.(driver.Validator).IsValid()
		return nil
	})
	return valid
}

// setHooks replaces the connection's commit and rollback hooks. nil removes a hook.
func (s *session) setHooks(commit sqlite3.CommitHookFn, rollback sqlite3.RollbackHookFn) error {
	return s.Raw(func(conn any) error {
		hooks := conn.(sqlite3.HookRegisterer)
		hooks.RegisterCommitHook(commit)
		hooks.RegisterRollbackHook(rollback)
		return nil
	})
}

// onCommit is the commit hook. While a view runs it returns 1, which makes SQLite roll back instead.
func (s *session) onCommit() (veto int32) {
	if !s.inView.Load() {
		return 0
	}

	s.vetoed.Store(true)
	return 1
}

// onRollback is the rollback hook.
func (s *session) onRollback() { s.rolledBack.Store(true) }

// execCached executes a statement of a view. It keeps the compiled statement, because the view repeats the
// same text for every key. A full cache is emptied.
func (s *session) execCached(ctx context.Context, query string, args ...any) (sql.Result, error) {
	if stmt, ok := s.viewStmts[query]; ok {
		return stmt.ExecContext(ctx, args...)
	}

	if len(s.viewStmts) == maxViewStmts {
		s.closeViewStmts()
	}
	stmt, err := s.PrepareContext(ctx, query)
	if err != nil {
		return nil, err
	}
	s.viewStmts[query] = stmt

	return stmt.ExecContext(ctx, args...)
}

// closeViewStmts empties the cache of execCached.
func (s *session) closeViewStmts() {
	for _, stmt := range s.viewStmts {
		stmt.Close() // Its error could only repeat the error of the statement's last run.
	}
	clear(s.viewStmts)
}
