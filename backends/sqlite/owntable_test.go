package sqlite_test

import (
	"context"
	"crypto/rand"
	"database/sql"
	"encoding/json"
	"errors"
	"iter"
	"os"
	"os/exec"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim"
)

// ownTable is a user's table on database/sql, whose rows are notes. It returns the driver's errors as they are.
type ownTable struct{ db *sql.DB }

func openOwnTable(t *testing.T, dir string) outbox.Table[string] {
	db, err := sql.Open("sqlite", "file:"+dir+"/own.db?_pragma=busy_timeout(10000)&_pragma=journal_mode(WAL)&_pragma=synchronous(OFF)")
	assert.Must(t, err)
	db.SetMaxOpenConns(1)
	t.Cleanup(func() { db.Close() })

	run(t, db, "CREATE TABLE IF NOT EXISTS record (key TEXT PRIMARY KEY, token TEXT, pending BOOLEAN, body BLOB)")
	run(t, db, "CREATE TABLE IF NOT EXISTS note (key TEXT, id TEXT, text TEXT, PRIMARY KEY (key, id))")

	table := ownTable{db}
	return outbox.Atomic(table, table.commit)
}

func (o ownTable) commit(ctx context.Context, key, token string, body []byte, entries []outbox.Entry[string]) (string, error) {
	tx, err := o.db.BeginTx(ctx, nil)
	if err != nil {
		return "", err
	}
	defer tx.Rollback()

	next, err := swapRecord(ctx, tx, key, token, body, false)
	if err != nil {
		return "", err
	}
	for _, entry := range entries {
		// There is no ON CONFLICT here: an ID that has a row must fail the transaction.
		if _, err := tx.ExecContext(ctx, "INSERT INTO note VALUES (?, ?, ?)", key, entry.ID, entry.Row); err != nil {
			return "", err
		}
	}
	return next, tx.Commit()
}

type dbOrTx interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
}

func swapRecord(ctx context.Context, db dbOrTx, key, token string, body []byte, pending bool) (string, error) {
	next := rand.Text()
	query, args := "INSERT INTO record (token, pending, body, key) VALUES (?, ?, ?, ?) ON CONFLICT DO NOTHING", []any{next, pending, body, key}
	if token != "" {
		query, args = "UPDATE record SET token = ?, pending = ?, body = ? WHERE key = ? AND token = ?", append(args, token)
	}

	result, err := db.ExecContext(ctx, query, args...)
	if err != nil {
		return "", err
	}
	changed, err := result.RowsAffected()
	if err == nil && changed == 0 {
		return "", backends.ErrConflict
	}
	return next, err
}

func (o ownTable) Swap(ctx context.Context, key, token string, body []byte, pending bool) (string, error) {
	return swapRecord(ctx, o.db, key, token, body, pending)
}

func (o ownTable) Get(ctx context.Context, key string) (body []byte, token string, err error) {
	err = o.db.QueryRowContext(ctx, "SELECT body, token FROM record WHERE key = ?", key).Scan(&body, &token)
	if errors.Is(err, sql.ErrNoRows) {
		return nil, "", nil
	}
	return body, token, err
}

func (o ownTable) Insert(ctx context.Context, key string, entries []outbox.Entry[string]) []error {
	errs := make([]error, len(entries))
	for i, entry := range entries {
		_, errs[i] = o.db.ExecContext(ctx, "INSERT INTO note VALUES (?, ?, ?) ON CONFLICT DO NOTHING", key, entry.ID, entry.Row)
	}
	return errs
}

func (o ownTable) Find(ctx context.Context, key string, ids []string) (map[string]string, error) {
	list, err := json.Marshal(ids)
	if err != nil {
		return nil, err
	}
	return o.pairs(ctx, "SELECT id, text FROM note WHERE key = ? AND id IN (SELECT value FROM json_each(?))", key, string(list))
}

func (o ownTable) PendingKeys(ctx context.Context) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		tokens, err := o.pairs(ctx, "SELECT key, token FROM record WHERE pending")
		if err != nil {
			yield("", err)
			return
		}
		for key := range tokens {
			if !yield(key, nil) {
				return
			}
		}
	}
}

// pairs returns the second column of a query by its first.
func (o ownTable) pairs(ctx context.Context, query string, args ...any) (map[string]string, error) {
	rows, err := o.db.QueryContext(ctx, query, args...)
	if err != nil {
		return nil, err
	}
	defer rows.Close()

	pairs := map[string]string{}
	for rows.Next() {
		var first, second string
		if err := rows.Scan(&first, &second); err != nil {
			return nil, err
		}
		pairs[first] = second
	}
	return pairs, rows.Err()
}

func TestAnAtomicTableOnDatabaseSQL(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs the whole kit twice")
	}

	open := func(t *testing.T) outbox.Table[string] { return openOwnTable(t, t.TempDir()) }
	kit := sim.ForOutbox(open, outbox.Config{}, func(id string) string { return "note " + id })
	kit.Histories = 20

	const childDir = "GOFERRY_SQLITE_OWN_TABLE"
	if dir := os.Getenv(childDir); dir != "" {
		t.Fatal(kit.WriteForever(openOwnTable(t, dir)))
	}
	kit.Child.Open = openOwnTable
	kit.Child.Start = func(_ *testing.T, dir string) *exec.Cmd {
		cmd := exec.Command(os.Args[0], "-test.run=^TestAnAtomicTableOnDatabaseSQL$")
		cmd.Env = append(os.Environ(), childDir+"="+dir)
		return cmd
	}

	kit.Test(t)
}
