package methods

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"path/filepath"

	"github.com/goferry/goferry/backends/sqlite"
)

func startSQLite(_ context.Context, dir string) (store, error) {
	open := func(ctx context.Context, name string, j job, contender string) (ledger, error) {
		path := filepath.Join(dir, name)
		if contender == plain {
			return openPlainSQLite(ctx, path, j)
		}

		db, err := sqlite.Open(ctx, path, sqlite.Config{})
		if err != nil {
			return nil, err
		}
		return openOutbox(ctx, db.Kind("accounts"), contender, db.Close)
	}
	return store{open: open, close: func() error { return nil }}, nil
}

// plainSQLite is a [database] in a file of its own. It is not safe for concurrent use.
type plainSQLite struct {
	db       *sql.DB
	prepared map[string]*sql.Stmt
}

// openPlainSQLite uses the driver that package sqlite has registered, and is as durable as that package.
func openPlainSQLite(ctx context.Context, path string, j job) (ledger, error) {
	db, err := sql.Open("sqlite", "file:"+path+"?_journal_mode=WAL&_synchronous=FULL&_txlock=immediate")
	if err != nil {
		return nil, err
	}

	if _, err := db.ExecContext(ctx, createPlainTables(j)); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return sqlLedger{plainSQLite{db, map[string]*sql.Stmt{}}}, nil
}

func (p plainSQLite) prepare(ctx context.Context, query string) (stmt *sql.Stmt, err error) {
	if p.prepared[query] == nil {
		p.prepared[query], err = p.db.PrepareContext(ctx, query)
	}
	return p.prepared[query], err
}

func (p plainSQLite) query(ctx context.Context, query string, args, targets []any, each func()) error {
	stmt, err := p.prepare(ctx, query)
	if err != nil {
		return err
	}

	rows, err := stmt.QueryContext(ctx, args...)
	if err != nil {
		return err
	}
	defer rows.Close()

	for rows.Next() {
		if err := rows.Scan(targets...); err != nil {
			return err
		}
		each()
	}
	return rows.Err()
}

func (p plainSQLite) removeSome(ctx context.Context, last int) (int, error) {
	stmt, err := p.prepare(ctx, `DELETE FROM line WHERE rowid IN (SELECT rowid FROM line WHERE n <= ? LIMIT +?)`)
	if err != nil {
		return 0, err
	}

	result, err := stmt.ExecContext(ctx, last, removedAtOnce)
	if err != nil {
		return 0, err
	}
	removed, err := result.RowsAffected()
	return int(removed), err
}

func (p plainSQLite) bookSome(ctx context.Context, deposits []deposit) ([]line, error) {
	read, readErr := p.prepare(ctx, `SELECT coalesce((SELECT state FROM account WHERE id = ?), '{}')`)
	insert, insertErr := p.prepare(ctx, `INSERT INTO line VALUES (?, ?, ?, ?)`)
	save, saveErr := p.prepare(ctx, `INSERT INTO account VALUES (?, ?) ON CONFLICT (id) DO UPDATE SET state = excluded.state`)
	if err := errors.Join(readErr, insertErr, saveErr); err != nil {
		return nil, err
	}

	tx, err := p.db.BeginTx(ctx, nil)
	if err != nil {
		return nil, err
	}
	defer tx.Rollback()

	accounts, err := readEach(tx.Stmt(read), keysOf(deposits))
	if err != nil {
		return nil, err
	}

	lines := bookAll(accounts, deposits)
	if err := insertEach(tx.Stmt(insert), deposits, lines); err != nil {
		return nil, err
	}
	if err := saveEach(tx.Stmt(save), accounts); err != nil {
		return nil, err
	}
	return lines, tx.Commit()
}

func readEach(read *sql.Stmt, keys []string) (map[string]account, error) {
	accounts := map[string]account{}
	for _, key := range keys {
		var text []byte
		if err := read.QueryRow(key).Scan(&text); err != nil {
			return nil, err
		}

		var a account
		if err := json.Unmarshal(text, &a); err != nil {
			return nil, err
		}
		accounts[key] = a
	}
	return accounts, nil
}

func insertEach(insert *sql.Stmt, deposits []deposit, lines []line) error {
	for i, d := range deposits {
		if _, err := insert.Exec(d.Account, d.ID, lines[i].N, lines[i].Cents); err != nil {
			return err
		}
	}
	return nil
}

func saveEach(save *sql.Stmt, accounts map[string]account) error {
	for key, a := range accounts {
		text, err := json.Marshal(a)
		if err != nil {
			return err
		}
		if _, err := save.Exec(key, string(text)); err != nil {
			return err
		}
	}
	return nil
}

func (p plainSQLite) close() error { return p.db.Close() }
