package postgres_test

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
)

// Law ErasureInTheDatabasesFiles: after the procedure in the package comment, no file of a table, an index
// or the statistics holds a deleted value, even if no row is left from which to compute new statistics.
func TestErasedValuesLeaveTheFiles(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a server")
	}
	ctx, pool := t.Context(), newPool(t, ownServer(t).ConnString("postgres"), nil)
	assert.Must(t, postgres.Migrate(ctx, pool, postgres.Config{}))
	run(t, pool, "CREATE TABLE users (key text, address text UNIQUE)")
	d := goferry.Define("users", func(_, c string) ([]string, error) { return []string{c}, nil }, func(_, e string) string { return e })
	d.Views = append(d.Views, goferry.TxView("users", func(_ context.Context, b *postgres.Batch, entries []goferry.Entry[string]) error {
		if e := entries[0]; e.Deleted {
			b.Queue("DELETE FROM users WHERE key = $1", e.Key)
		} else {
			b.Queue("INSERT INTO users VALUES ($1, $2)", e.Key, e.Events[0])
		}
		return nil
	}))
	s, err := goferry.Open(ctx, open(t, pool, postgres.Config{}), d)
	assert.Must(t, err)
	defer s.Close(ctx)
	for _, key := range []string{"a", "b", "c"} {
		_, err := s.Submit(ctx, key, "1", key+"@erased.example")
		assert.Must(t, err)
	}
	run(t, pool, "ANALYZE")
	assert.Must(t, errors.Join(s.Delete(ctx, "a"), s.Delete(ctx, "b"), s.Delete(ctx, "c"), s.Close(ctx)))

	var data string
	assert.Must(t, pool.QueryRow(ctx, "SHOW data_directory").Scan(&data))
	filesAfter := func(statements ...string) (holding int) {
		for _, statement := range append(statements, "CHECKPOINT") {
			run(t, pool, statement)
		}
		assert.Must(t, filepath.WalkDir(filepath.Join(data, "base"), func(path string, _ fs.DirEntry, err error) error {
			if content, _ := os.ReadFile(path); bytes.Contains(content, []byte("@erased.example")) {
				holding++
			}
			return err
		}))
		return holding
	}
	assert.Equal(t, filesAfter("VACUUM (FULL, ANALYZE) goferry.log, goferry.entry, users"), 1)
	assert.Equal(t, filesAfter("DELETE FROM pg_statistic WHERE starelid IN ('goferry.log'::regclass, 'goferry.entry'::regclass, 'users'::regclass)",
		"VACUUM (FULL, ANALYZE) goferry.log, goferry.entry, users, pg_statistic"), 0)
}
