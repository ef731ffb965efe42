package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5/pgxpool"
	_ "github.com/jackc/pgx/v5/stdlib" // The driver of the view.

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/backends/sqlite"
)

// Store has the logs of the accounts, and the table that clients read.
type Store struct {
	Logs
	View  *sql.DB
	Close func() error
}

const table = `CREATE TABLE IF NOT EXISTS statement_line (
	account text NOT NULL, number bigint NOT NULL, id text NOT NULL, cents bigint NOT NULL, balance bigint NOT NULL, text text NOT NULL,
	PRIMARY KEY (account, number))`

// open opens sqlite:FILE, with the table in a file beside it, or a database of PostgreSQL by its
// URL.
func open(ctx context.Context, address string) (Store, error) {
	var db interface {
		Kind(name string) durable.Kind
		Close() error
	}
	var err error
	driver, source := "pgx", address
	if path, ok := strings.CutPrefix(address, "sqlite:"); ok {
		db, err = sqlite.Open(ctx, path, sqlite.Config{})
		driver, source = "sqlite", "file:"+path+"-statement?_txlock=immediate&_pragma=busy_timeout(5000)&_pragma=journal_mode(wal)"
	} else {
		db, err = openPostgres(ctx, address)
	}
	if err != nil {
		return Store{}, err
	}
	view, _ := sql.Open(driver, source) // It fails only for drivers that are not there.
	s := Store{durable.NewLogOf[Logs](db.Kind("accounts")), view, func() error { return errors.Join(view.Close(), db.Close()) }}
	if _, err = view.ExecContext(ctx, table); err == nil {
		err = statement.Register(s, ctx)
	}
	if err != nil {
		return Store{}, errors.Join(fmt.Errorf("prepare the tables: %w", err), s.Close())
	}
	return s, nil
}

func openPostgres(ctx context.Context, url string) (*postgres.DB, error) {
	pool, err := pgxpool.New(ctx, url) // It ends with the process.
	if err != nil {                    // It could quote a password.
		return nil, errors.New("-store must be sqlite:FILE or a valid PostgreSQL connection string")
	}
	if err := postgres.Migrate(ctx, pool, postgres.Config{}); err != nil {
		return nil, err
	}
	return postgres.Open(ctx, pool, postgres.Config{})
}
