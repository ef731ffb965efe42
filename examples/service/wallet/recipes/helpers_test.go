package recipes

import (
	"context"
	"database/sql"
	"path/filepath"
	"testing"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/internal/assert"
)

// openTables returns a SQLite database for read models, in which it has run the statements.
func openTables(t *testing.T, path string, statements ...string) *sql.DB {
	t.Helper()

	tables, err := openPool("sqlite", path+"?_busy_timeout=5000&_txlock=immediate", 1)
	assert.Must(t, err)
	t.Cleanup(func() { assert.NoError(t, tables.Close()) })
	exec(t, tables, statements...)

	return tables
}

// openShared returns a store, and a connection to its file for the tables of transactional views.
func openShared(t *testing.T, statements ...string) (goferry.DB, *sql.DB) {
	t.Helper()

	path := tempFile(t)
	db, err := sqlite.Open(t.Context(), path, sqlite.Config{Shared: true})
	assert.Must(t, err)
	t.Cleanup(func() { assert.NoError(t, db.Close()) })

	return db, openTables(t, path, statements...)
}

func tempFile(t *testing.T) string {
	return filepath.Join(t.TempDir(), "test.db")
}

func exec(t *testing.T, tables *sql.DB, statements ...string) {
	t.Helper()

	for _, statement := range statements {
		assert.Must(t, assert.Err(tables.Exec(statement)))
	}
}

// query returns the single value that a statement selects.
func query(t *testing.T, tables *sql.DB, statement string) string {
	t.Helper()

	var value sql.NullString
	assert.Must(t, tables.QueryRow(statement).Scan(&value))

	return value.String
}

func stateOf[S, C, E any](t *testing.T, s *goferry.Service[S, C, E], key string) S {
	t.Helper()

	state, _, err := s.State(t.Context(), key)
	assert.Must(t, err)

	return state
}

// settle waits until the views of s have caught up, for at most a minute.
func settle[S, C, E any](t *testing.T, s *goferry.Service[S, C, E]) error {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	return s.WaitIdle(ctx)
}

// rebuilt returns d with a higher version, which computes every state from its events again.
func rebuilt[S, C, E any](d goferry.Definition[S, C, E]) goferry.Definition[S, C, E] {
	d.Version++
	return d
}
