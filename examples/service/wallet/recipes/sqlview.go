package recipes

import (
	"context"
	"database/sql"

	"github.com/goferry/goferry"
)

const appliedTable = "CREATE TABLE applied (view text NOT NULL, uid text NOT NULL, PRIMARY KEY (view, uid))"

// openPool opens the database of the read models. Hundreds of keys may run a view at once, and database/sql would open
// a connection for each. Pass 1 for SQLite, and about 8 for a server.
func openPool(driver, address string, connections int) (*sql.DB, error) {
	db, err := sql.Open(driver, address)
	if err != nil {
		return nil, err
	}

	db.SetMaxOpenConns(connections)
	db.SetMaxIdleConns(connections)

	return db, nil
}

// applyFunc writes one entry to a read model.
type applyFunc[E any] func(context.Context, *sql.Tx, goferry.Entry[E]) error

// sqlView returns a view in any database with a driver for database/sql. It applies each entry once.
//
// Submit still waits for the view, at the cost of two more transactions. On SQLite, open db with a busy timeout and
// immediate transactions: see docs/existing.md.
func sqlView[E any](db *sql.DB, name string, apply applyFunc[E]) goferry.View[E] {
	return goferry.AwaitedView(name, func(ctx context.Context, entries []goferry.Entry[E]) error {
		return applyOnce(ctx, db, name, entries, apply)
	})
}

// applyOnce records the view's name and each entry's UID in the transaction that applies the entry. Views that share the
// table need different names, also across services. With an ORM, do the same inside its transaction function.
func applyOnce[E any](ctx context.Context, db *sql.DB, view string, entries []goferry.Entry[E], apply applyFunc[E]) error {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()

	for _, entry := range entries {
		result, err := tx.ExecContext(ctx, "INSERT INTO applied (view, uid) VALUES ($1, $2) ON CONFLICT DO NOTHING", view, entry.UID())
		if err != nil {
			return err
		}

		inserted, err := result.RowsAffected()
		if err != nil {
			return err
		}
		if inserted == 0 {
			continue // This view has already had the entry.
		}

		if err := apply(ctx, tx, entry); err != nil {
			return err
		}
	}

	return tx.Commit()
}

// addTo returns a function that adds each payment to its account's row in table, which must be a trusted name.
func addTo(table string) applyFunc[Paid] {
	upsert := "INSERT INTO " + table + " AS t (account, cents) VALUES ($1, $2) " +
		"ON CONFLICT (account) DO UPDATE SET cents = t.cents + excluded.cents"

	return func(ctx context.Context, tx *sql.Tx, entry goferry.Entry[Paid]) error {
		if entry.Deleted {
			_, err := tx.ExecContext(ctx, "DELETE FROM "+table+" WHERE account = $1", entry.Key)
			return err
		}

		for _, paid := range entry.Events {
			if _, err := tx.ExecContext(ctx, upsert, entry.Key, paid.Cents); err != nil {
				return err
			}
		}

		return nil
	}
}
