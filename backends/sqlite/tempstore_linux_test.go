package sqlite_test

import (
	"bytes"
	"context"
	"crypto/sha512"
	"database/sql"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/internal/assert"
)

// Each of these operations fails if SQLite asks for a temporary file.
func TestWithoutTempDir(t *testing.T) {
	t.Parallel()
	tests := map[string]func(*testing.T){
		"delete":    testDelete,
		"retention": testRetention,
		"new_view":  testNewView,
		"commands":  testCommands,
		"read":      testSortedRead,
		"migration": testMigration,
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inContainer(t, func(t *testing.T) { synctest.Test(t, test) })
		})
	}
}

// notes stores each command as an event, and counts them.
var notes = goferry.Define("notes",
	func(_ int, note string) ([]string, error) { return []string{note}, nil },
	func(count int, _ string) int { return count + 1 })

type noteService = goferry.Service[int, string, string]

func openNotes(t *testing.T, path string, definition goferry.Definition[int, string, string]) *noteService {
	t.Helper()
	s, err := goferry.Open(t.Context(), open(t, path, sqlite.Config{Durability: sqlite.Relaxed}), definition)
	assert.Must(t, err)
	t.Cleanup(func() { assert.NoError(t, s.Close(context.Background())) })
	return s
}

const secret = "top secret"

// submitSecrets gives the key "ann" 20 entries of 1 kB.
func submitSecrets(t *testing.T, s *noteService) {
	t.Helper()
	for i := range 20 {
		_, err := s.Submit(t.Context(), "ann", fmt.Sprint(i), strings.Repeat(secret, 100))
		assert.Must(t, err)
	}
}

func testDelete(t *testing.T) {
	path := newFile(t)
	s := openNotes(t, path, notes)
	submitSecrets(t, s)

	assert.NoError(t, s.Delete(t.Context(), "ann"))

	file, fileErr := os.ReadFile(path)
	wal, walErr := os.ReadFile(path + "-wal")
	assert.Must(t, errors.Join(fileErr, walErr))
	assert.Equal(t, bytes.Count(append(file, wal...), []byte(secret)), 0)
}

func testRetention(t *testing.T) {
	expiring := notes
	expiring.Retention.Entries = time.Second

	path := newFile(t)
	submitSecrets(t, openNotes(t, path, expiring))
	time.Sleep(5 * time.Second)

	wantValue(t, path, "SELECT first FROM log WHERE kind = 'notes'", "19") // The last entry always stays.
}

func testNewView(t *testing.T) {
	const keys = 3000
	ctx, path := t.Context(), newFile(t)
	logs := open(t, path, sqlite.Config{Durability: sqlite.Relaxed}).Kind("notes")

	// This is much quicker than a commit for each key.
	run(t, rawFile(t, path), series(keys)+"INSERT INTO log (kind, key, fence, len, state) SELECT 'notes', i, 1 << 47, 1, x'' FROM series")

	// The checkpoints of each view go between those of the earlier ones.
	for _, view := range []string{"first", "second", "third"} {
		assert.Must(t, logs.Register(ctx, view))
	}
	wantValue(t, path, "SELECT count(*) FROM mark", fmt.Sprint(3*keys))
}

// The IDs of a batch are scattered over many pages of their index.
func testCommands(t *testing.T) {
	const batches, size = 10, 64
	s := openNotes(t, newFile(t), notes)

	for batch := range batches {
		var requests []goferry.Request[string]
		for i := range size {
			id := fmt.Sprintf("%x", sha512.Sum512(fmt.Append(nil, batch, i)))
			requests = append(requests, goferry.Request[string]{Key: "ann", ID: id, Command: "note"})
		}

		_, errs := s.SubmitAll(t.Context(), requests)
		assert.Must(t, errors.Join(errs...))
	}

	count, _, err := s.State(t.Context(), "ann")
	assert.Must(t, err)
	assert.Equal(t, count, batches*size)
}

// A reading connection sorts more rows than fit into its cache.
func testSortedRead(t *testing.T) {
	const rows = 40
	path := newFile(t)
	engine := open(t, path, sqlite.Config{Durability: sqlite.Relaxed}).Kind("rows")
	run(t, rawFile(t, path), series(rows)+"INSERT INTO row SELECT i, 'rows', 'ann', i, zeroblob(100000) FROM series")

	read, err := engine.Rows(t.Context(), "ann")
	assert.Must(t, err)
	assert.Equal(t, len(read), rows)
}

// legacyDump creates a file of release 0.1. A container has no testdata for [fixture].
//
//go:embed testdata/38d6b10.sql
var legacyDump string

// A file is migrated, and then backed up as the documentation says.
func testMigration(t *testing.T) {
	path := newFile(t)
	assert.Must(t, createLegacy(t.Context(), path, 200))

	open(t, path, sqlite.Config{})

	wantValue(t, backup(t, path), "SELECT count(*) FROM row WHERE kind = 'default' AND key = 'large'", "200")
}

// createLegacy writes a file of release 0.1, with the given number of further rows of 1 kB.
func createLegacy(ctx context.Context, path string, rows int) error {
	db, err := sql.Open("sqlite", path)
	if err != nil {
		return err
	}

	_, err = db.ExecContext(ctx, legacyDump+series(rows)+"INSERT INTO row (key, id, body) SELECT 'large', i, zeroblob(1000) FROM series")
	return errors.Join(err, db.Close())
}

// series begins a statement that can select the numbers i, from 1 to n, from the table series.
func series(n int) string {
	return fmt.Sprintf("WITH RECURSIVE series (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM series WHERE i < %d) ", n)
}

// Memory is used only if SQLite finds no directory, also among those that package os does not know.
func TestTempStore(t *testing.T) {
	t.Parallel()
	const file, memory = 1, 2
	for dir, want := range map[string]int64{"tmp": file, "var/tmp": file, "elsewhere": memory} {
		t.Run(strings.ReplaceAll(dir, "/", "_"), func(t *testing.T) {
			t.Parallel()
			inContainer(t, func(t *testing.T) {
				assert.Equal(t, tempStoreOfViews(t), want)

				leftovers, err := os.ReadDir(dir)
				assert.Must(t, err)
				assert.Equal(t, len(leftovers), 0)
			}, dir)
		})
	}
}

// tempStoreOfViews returns PRAGMA temp_store, as a transactional view sees it.
func tempStoreOfViews(t *testing.T) int64 {
	var setting atomic.Int64
	ask := func(ctx context.Context, tx *sqlite.Tx, _ []goferry.Entry[string]) error {
		rows, err := tx.Query(ctx, "PRAGMA temp_store")
		if err != nil {
			return err
		}
		defer rows.Close()

		var value int64
		rows.Next()
		err = rows.Scan(&value)
		setting.Store(value)
		return err
	}

	asking := notes
	asking.Views = []goferry.View[string]{goferry.TxView("ask", ask)}
	s := openNotes(t, newFile(t), asking)

	_, err := s.Submit(t.Context(), "ann", "1", "note")
	assert.Must(t, errors.Join(err, s.WaitIdle(t.Context())))
	return setting.Load()
}
