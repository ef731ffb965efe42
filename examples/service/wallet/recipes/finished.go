package recipes

import (
	"context"
	"database/sql"
	"time"

	"github.com/goferry/goferry"
)

// A key that retention has removed starts a new life with its next entry, at offset 0. The UID of that entry names the
// life. No other view may share these two tables, not even this view's successor.
const (
	// lifeTable has the current life of each key. Delete does not remove the key's name from it.
	lifeTable = "CREATE TABLE current_life (key text PRIMARY KEY, life text NOT NULL)"

	// revenueTable has the last state of each life, unless that is the zero state.
	revenueTable = "CREATE TABLE revenue (key text, life text, cents bigint NOT NULL, PRIMARY KEY (key, life))"
)

// order is the state of a key that finishes once it is paid.
type order struct{ Cents int64 }

// revenueView keeps the state of every order, even after retention has removed its key. It also needs appliedTable.
//
// It keeps one row for each life of a key. Even a late timer that is rejected starts a new life, which must not overwrite
// the row of the finished one. Such a rejection adds no row to revenue and changes none. A key that is used again gets a
// second row, so a total counts both lives. Delete removes the rows of all lives.
//
// You can add the view after a trim. You may delete its rows from the table applied once they are older than the longest
// time for which a process can be frozen.
func revenueView(db *sql.DB, name string) goferry.View[Paid] {
	handle := func(ctx context.Context, entry goferry.Entry[Paid]) error {
		state, _, err := goferry.ServiceOf[order, Paid, Paid](ctx).State(ctx, entry.Key)
		if err != nil {
			return err
		}

		return saveOrderOnce(ctx, db, name, entry, state)
	}

	// Since says that the view can do without trimmed entries, so it may be added after a trim.
	return goferry.Subscription(name, handle).Since(time.Unix(0, 0))
}

// saveOrderOnce skips an entry that the view has had. That also stops a slow process from storing an old state.
func saveOrderOnce(ctx context.Context, db *sql.DB, view string, entry goferry.Entry[Paid], state order) error {
	save := func(ctx context.Context, tx *sql.Tx, entry goferry.Entry[Paid]) error {
		return saveOrder(ctx, tx, entry, state)
	}

	return applyOnce(ctx, db, view, []goferry.Entry[Paid]{entry}, save)
}

func saveOrder(ctx context.Context, tx *sql.Tx, entry goferry.Entry[Paid], state order) error {
	const upsert = "INSERT INTO revenue VALUES ($1, $2, $3) ON CONFLICT (key, life) DO UPDATE SET cents = excluded.cents"

	if entry.Deleted {
		if _, err := tx.ExecContext(ctx, "DELETE FROM revenue WHERE key = $1", entry.Key); err != nil {
			return err
		}
	}

	life, err := enterLife(ctx, tx, entry)
	if err != nil {
		return err
	}

	if state == (order{}) {
		_, err = tx.ExecContext(ctx, "DELETE FROM revenue WHERE key = $1 AND life = $2", entry.Key, life)
	} else {
		_, err = tx.ExecContext(ctx, upsert, entry.Key, life, state.Cents)
	}

	return err
}

// enterLife returns the life to which entry belongs, and starts a new one at offset 0. The life is the empty string if
// its first entry was trimmed before the view was added.
func enterLife(ctx context.Context, tx *sql.Tx, entry goferry.Entry[Paid]) (string, error) {
	const (
		start   = "INSERT INTO current_life VALUES ($1, $2) ON CONFLICT (key) DO UPDATE SET life = excluded.life"
		current = "SELECT coalesce(max(life), '') FROM current_life WHERE key = $1"
	)

	if entry.Offset == 0 {
		_, err := tx.ExecContext(ctx, start, entry.Key, entry.UID())
		return entry.UID(), err
	}

	var life string
	err := tx.QueryRowContext(ctx, current, entry.Key).Scan(&life)

	return life, err
}
