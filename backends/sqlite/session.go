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

// maxAdHoc bounds the compiled statements of views.
const maxAdHoc = 64

// session is the writing connection with its compiled statements. It stays out of its pool, because a
// sql.Tx would compile BEGIN, COMMIT and the statements of views each time, and start a goroutine for
// each query. DB.writing guards it.
type session struct {
	*sql.Conn
	stmts statements
	adHoc map[string]*sql.Stmt // The statements of views.

	// While a view runs, hooks veto a commit and notice a rollback. A COMMIT by the view would store
	// writes that are then reported as rejected, including those of other callers.
	inView, vetoed, rolledBack atomic.Bool
}

// pinned returns the session, which it opens if necessary.
func (d *DB) pinned(ctx context.Context) (*session, error) {
	if d.session != nil {
		return d.session, nil
	}
	conn, err := d.writer.Conn(ctx)
	if err != nil {
		return nil, err
	}
	s := &session{Conn: conn, adHoc: map[string]*sql.Stmt{}}
	d.session = s
	queries := maps.Clone(writeSQL)
	queries[selectLog] = readSQL[selectLog] // See readWhileIdle.
	if err = s.stmts.prepare(ctx, conn, queries, d.version); err == nil {
		err = s.setHooks(s.onCommit, s.onRollback)
	}
	if err != nil {
		return nil, errors.Join(err, d.unpin())
	}
	return s, nil
}

// unpin returns the connection to its pool, which closes it if it was interrupted.
func (d *DB) unpin() error {
	s := d.session
	if s == nil {
		return nil
	}
	d.session = nil
	s.forgetAdHoc()
	if s.setHooks(nil, nil) != nil {
		return nil // The connection is closed already.
	}
	return errors.Join(s.stmts.close(), s.Close())
}

// rollBack ends a transaction that has failed, if SQLite has not. The error does not matter: without a
// COMMIT nothing is written.
func (d *DB) rollBack() {
	d.session.inView.Store(false)
	if _, err := d.session.stmts[rollback].Exec(); err != nil || !d.session.isValid() {
		d.unpin()
	}
}

func (s *session) isValid() (valid bool) {
	s.Raw(func(conn any) error {
		valid = conn.(driver.Validator).IsValid()
		return nil
	})
	return valid
}

func (s *session) setHooks(commit sqlite3.CommitHookFn, rollback sqlite3.RollbackHookFn) error {
	return s.Raw(func(conn any) error {
		conn.(sqlite3.HookRegisterer).RegisterCommitHook(commit)
		conn.(sqlite3.HookRegisterer).RegisterRollbackHook(rollback)
		return nil
	})
}

func (s *session) onCommit() (veto int32) {
	if !s.inView.Load() {
		return 0
	}
	s.vetoed.Store(true)
	return 1
}

func (s *session) onRollback() { s.rolledBack.Store(true) }

// exec is ExecContext that compiles a text only once, since every key's view repeats it.
func (s *session) exec(ctx context.Context, query string, args ...any) (sql.Result, error) {
	if s.adHoc[query] == nil {
		if len(s.adHoc) == maxAdHoc {
			s.forgetAdHoc()
		}
		stmt, err := s.PrepareContext(ctx, query)
		if err != nil {
			return nil, err
		}
		s.adHoc[query] = stmt
	}
	return s.adHoc[query].ExecContext(ctx, args...)
}

func (s *session) forgetAdHoc() {
	for _, stmt := range s.adHoc {
		stmt.Close() // It can only repeat the error of the last run.
	}
	clear(s.adHoc)
}
