package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"iter"
	"strings"
	"time"

	"github.com/goferry/goferry/audit"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

type Entry struct {
	ID    string
	Cents int
}

func (e Entry) Ident() string { return e.ID }

type (
	Row = backends.At[string, Entry]
	Log = backends.Log[int, string, Entry]
)

// Store has the logs of the accounts, and the tables that clients read, in one file.
type Store struct {
	*durable.LogStore[string, int, string, Entry]
	tables *sql.DB
}

// The two forms of a statement. Each has a name and a table of its own.
var (
	inCents = projected.InTx("statement", func(_ Store, ctx context.Context, tx *sqlite.Tx, account string, rows []Row) error {
		return insert(ctx, tx, "statement", account, rows, func(e Entry) any { return e.Cents })
	})
	inEuros = projected.InTx("statement@2", func(_ Store, ctx context.Context, tx *sqlite.Tx, account string, rows []Row) error {
		return insert(ctx, tx, "statement_2", account, rows, func(e Entry) any { return e.euros() })
	})
)

func (e Entry) euros() string { return fmt.Sprintf("%d.%02d EUR", e.Cents/100, e.Cents%100) }

func insert(ctx context.Context, tx *sqlite.Tx, table, account string, rows []Row, amount func(Entry) any) error {
	var args []any
	for _, row := range rows {
		args = append(args, account, row.ID, amount(row.Entry))
	}
	_, err := tx.Exec(ctx, "INSERT INTO "+table+" VALUES (?, ?, ?)"+strings.Repeat(", (?, ?, ?)", len(rows)-1), args...)
	return err
}

// writing returns the pipeline whose callers wait for these views.
func writing(views ...projected.LogView[Store, string, string, Log]) projected.ProjectedWrite[Store, *backends.Error, string, Entry, string, Log, int] {
	add := func(balance int, e Entry, _ int64) (int, Entry, int, bool) {
		return balance + e.Cents, e, balance + e.Cents, true
	}
	retry := schedule.Exponential(10 * time.Millisecond).Capped(200 * time.Millisecond).Jittered().And(schedule.Recurs(10))
	return projected.OnLogs(Entry.Ident, add, func(Row) int { return 0 }, retry, projected.Views(views...))
}

// check compares the new statements with the logs.
func check(ctx context.Context, s Store) (audit.Summary, error) {
	view := audit.Orphans(s, audit.Entries(s, inEuros, Store.find), Store.list, nil)
	return view.Verify(ctx, s.Keys(ctx))
}

// find returns which entries have a row, and whether it is the right one.
func (s Store) find(ctx context.Context, account string, rows []Row) (map[string]bool, error) {
	found := map[string]bool{}
	for _, row := range rows {
		var amount string
		err := s.tables.QueryRowContext(ctx, "SELECT amount FROM statement_2 WHERE account = ? AND id = ?", account, row.ID).Scan(&amount)
		if err == nil {
			found[row.ID] = amount == row.Entry.euros()
		} else if !errors.Is(err, sql.ErrNoRows) {
			return nil, err
		}
	}
	return found, nil
}

// list yields the identities of the rows of an account.
func (s Store) list(ctx context.Context, account string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		rows, err := s.tables.QueryContext(ctx, "SELECT id FROM statement_2 WHERE account = ?", account)
		if err != nil {
			yield("", err)
			return
		}
		defer rows.Close()
		for rows.Next() {
			var id string
			if err := rows.Scan(&id); !yield(id, err) {
				return
			}
		}
		if err := rows.Err(); err != nil {
			yield("", err)
		}
	}
}

func open(ctx context.Context, path string) (Store, func() error, error) {
	db, err := sqlite.Open(ctx, path, sqlite.Config{})
	if err != nil {
		return Store{}, nil, err
	}
	tables, err := sql.Open("sqlite", "file:"+path+"?_pragma=busy_timeout(5000)")
	if err != nil {
		return Store{}, nil, errors.Join(err, db.Close())
	}
	end := func() error { return errors.Join(tables.Close(), db.Close()) }
	for _, table := range []string{"statement (account TEXT, id TEXT, cents INTEGER", "statement_2 (account TEXT, id TEXT, amount TEXT"} {
		if _, err := tables.ExecContext(ctx, "CREATE TABLE IF NOT EXISTS "+table+", PRIMARY KEY (account, id)) WITHOUT ROWID"); err != nil {
			return Store{}, nil, errors.Join(err, end())
		}
	}
	return Store{durable.NewLog[string, int, string, Entry](db.Kind("accounts")), tables}, end, nil
}
