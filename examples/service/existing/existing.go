// Package existing adds a service to an application that has a database already. It shares a SQLite file,
// runs goferry's migrations with other tools, and imports old balances. See docs/existing.md#sharing-a-database.
package existing

import (
	"context"
	"database/sql"
	"errors"

	"github.com/golang-migrate/migrate/v4"
	_ "github.com/golang-migrate/migrate/v4/database/pgx/v5" // The scheme pgx5.
	"github.com/golang-migrate/migrate/v4/source/iofs"
	"github.com/pressly/goose/v3"
	"golang.org/x/sync/errgroup"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/backends/sqlite"
)

func openFile(ctx context.Context, path string) (*sql.DB, *sqlite.DB, error) {
	app, err := sql.Open("sqlite", path+"?_busy_timeout=5000&_txlock=immediate")
	if err != nil {
		return nil, nil, err
	}
	db, err := sqlite.Open(ctx, path, sqlite.Config{Shared: true})
	if err != nil {
		return nil, nil, errors.Join(err, app.Close())
	}
	return app, db, nil
}

func migrateWithGoose(ctx context.Context, app *sql.DB, config postgres.Config) error {
	files, err := postgres.GooseFiles(config)
	if err != nil {
		return err
	}
	provider, err := goose.NewProvider(goose.DialectPostgres, app, files, goose.WithTableName("goferry_migrations"))
	if err != nil {
		return err
	}
	_, err = provider.Up(ctx)
	return err
}

// migrateWithGolangMigrate takes a pgx5:// URL with a query.
func migrateWithGolangMigrate(url string, config postgres.Config) error {
	files, err := postgres.GolangMigrateFiles(config)
	if err != nil {
		return err
	}
	source, err := iofs.New(files, ".")
	if err != nil {
		return err
	}
	m, err := migrate.NewWithSourceInstance("iofs", source, url+"&x-migrations-table=goferry_migrations")
	if err != nil {
		return err
	}
	defer m.Close()
	if err := m.Up(); !errors.Is(err, migrate.ErrNoChange) {
		return err
	}
	return nil
}

// Posted is the event of a wallet. Its command is an amount, and its state the balance.
type Posted struct{ Cents, Balance int64 }

func wallet() goferry.Definition[int64, int64, Posted] {
	return goferry.Define("wallet",
		func(balance, cents int64) ([]Posted, error) { return []Posted{{cents, balance + cents}}, nil },
		func(_ int64, e Posted) int64 { return e.Balance })
}

// writeBalance is a view that sets the application's column. One that added each amount would count the opening balance twice.
func writeBalance(ctx context.Context, tx *sqlite.Tx, entries []goferry.Entry[Posted]) error {
	for _, entry := range entries {
		for _, e := range entry.Events {
			if _, err := tx.Exec(ctx, "UPDATE account SET balance = ? WHERE name = ?", e.Balance, entry.Key); err != nil {
				return err
			}
		}
	}
	return nil
}

// importBalances is the third of the steps that move balances to a service:
//
//  1. Stop the code that changes balances.
//  2. Freeze them with CREATE TABLE opening_balance AS SELECT name, balance FROM account. A repeated import must send the same
//     commands, or it gets goferry.ErrMismatch.
//  3. Call this function until it succeeds. It is safe to repeat, also after a crash.
//  4. From now on, send all changes through Submit. A command before the import would be decided on a balance of zero, and its
//     rejection would be permanent.
func importBalances(ctx context.Context, app *sql.DB, wallets *goferry.Service[int64, int64, Posted]) error {
	rows, err := app.QueryContext(ctx, "SELECT name, balance FROM opening_balance")
	if err != nil {
		return err
	}
	defer rows.Close()
	var imports errgroup.Group
	imports.SetLimit(256) // Concurrent keys share transactions.
	for rows.Next() {
		var name string
		var cents int64
		if err := rows.Scan(&name, &cents); err != nil {
			return errors.Join(err, imports.Wait())
		}
		imports.Go(func() error {
			_, err := wallets.Submit(ctx, name, "opening-balance", cents)
			return err
		})
	}
	return errors.Join(rows.Err(), imports.Wait())
}
