package sqlite_test

import (
	"context"
	"database/sql"
	"testing"

	"github.com/goferry/goferry/backends/durable/enginetest"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/sqlite"
)

// Laws ExactlyOnceInTx, RecordedSkips, GuessesAreChecked and JointCheckpoints: see storetest.InTx
// and storetest.Hints.
func TestInTx(t *testing.T) {
	t.Parallel()
	path := newFile(t)
	db := open(t, path, sqlite.Config{Durability: sqlite.Relaxed}) // Nothing here is about syncs.
	own, err := sql.Open("sqlite", path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { own.Close() })
	if _, err := own.Exec("CREATE TABLE statement (n INTEGER PRIMARY KEY, key TEXT, id TEXT)"); err != nil {
		t.Fatal(err)
	}
	tables := enginetest.Tables[*sqlite.Tx]{
		Kind: db.Kind,
		Insert: func(tx *sqlite.Tx, ctx context.Context, key, id string) error {
			result, err := tx.Exec(ctx, "INSERT INTO statement (key, id) VALUES (?, ?)", key, id)
			if err != nil {
				return err
			}
			if rows, err := result.RowsAffected(); rows != 1 || err != nil {
				t.Errorf("got %d rows affected, %v, want 1", rows, err)
			}
			return nil
		},
		Fail: func(tx *sqlite.Tx, ctx context.Context) { tx.Exec(ctx, "INSERT INTO nowhere VALUES (1)") },
		Remove: func(t *testing.T, key, id string) {
			if _, err := own.Exec("DELETE FROM statement WHERE key = ? AND id = ?", key, id); err != nil {
				t.Fatal(err)
			}
		},
		Rows: func(t *testing.T, key string) (ids []string) {
			rows, err := own.Query("SELECT id FROM statement WHERE key = ? ORDER BY n", key)
			if err != nil {
				t.Fatal(err)
			}
			defer rows.Close()
			for rows.Next() {
				var id string
				if err := rows.Scan(&id); err != nil {
					t.Fatal(err)
				}
				ids = append(ids, id)
			}
			return ids
		},
		Transactions: func() uint64 { return db.Stats().Transactions },
	}
	enginetest.InTx(t, tables)
	storetest.Hints(t, storetest.Tables[*sqlite.Tx]{Kind: tables.Kind, Insert: tables.Insert, Rows: tables.Rows, Transactions: tables.Transactions})
}
