package postgres_test

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
)

// withLockedViews returns a DB, and a transaction that has locked its table of views in this mode.
func withLockedViews(t *testing.T, mode string) (*postgres.DB, pgx.Tx) {
	t.Helper()
	db := newDB(t, func(c *pgxpool.Config) { c.MaxConns = 2 })
	holder := assert.Value(newPool(t, server.ConnString("postgres"), nil).Begin(t.Context()))
	t.Cleanup(func() { holder.Rollback(context.Background()) })

	assert.Value(holder.Exec(t.Context(), db.In("LOCK SCHEMA.log_view IN "+mode+" MODE")))
	return db, holder
}

// awaitWaitersForViews returns once so many sessions wait for the table of views.
func awaitWaitersForViews(t *testing.T, db *postgres.DB, holder pgx.Tx, count int64) {
	t.Helper()
	const waiters = "SELECT FROM pg_locks WHERE relation = $1::text::regclass AND NOT granted"
	storetest.Until(t, "the waits for the views", func() bool {
		return assert.Value(holder.Exec(t.Context(), waiters, db.In("SCHEMA.log_view"))).RowsAffected() == count
	})
}

// Both calls wait while pgx prepares their write, and get the lock for that at the same moment. If they kept it, each
// would be in the way of the other's LOCK TABLE.
func TestRetriesOfRegisterAndDropDoNotDeadlock(t *testing.T) {
	t.Parallel()
	for _, write := range []string{"register", "drop"} {
		t.Run(write, func(t *testing.T) {
			db, holder := withLockedViews(t, "SHARE")
			texts, _ := db.Texts()

			done := make(chan error, 2)
			for _, view := range []string{"a", "b"} {
				go func() { done <- db.RetryPatiently(t.Context(), texts["lockOutLogs"], texts[write], "test", view) }()
			}
			awaitWaitersForViews(t, db, holder, 2)

			assert.Must(t, holder.Rollback(t.Context()))
			assert.NoError(t, <-done)
			assert.NoError(t, <-done)
		})
	}
}

// A migration locks the views and then the logs, so a write that waits for the views must not hold the logs.
func TestRetriesWaitForTheViewsBeforeTheyLockLogs(t *testing.T) {
	t.Parallel()
	tests := []struct {
		lock, write string
		args        []any
	}{
		{"lockMarks", "deleteSome", []any{"test", 1}},
		{"lockViews", "lockLog", []any{"test", "k"}},
	}

	for _, test := range tests {
		t.Run(test.lock, func(t *testing.T) {
			db, migration := withLockedViews(t, "EXCLUSIVE")
			texts, _ := db.Texts()

			done := make(chan error, 1)
			go func() { done <- db.RetryPatiently(t.Context(), texts[test.lock], texts[test.write], test.args...) }()
			awaitWaitersForViews(t, db, migration, 1)

			assert.NoError(t, assert.Err(migration.Exec(t.Context(), db.In("LOCK SCHEMA.log, SCHEMA.mark NOWAIT"))))
			assert.Must(t, migration.Rollback(t.Context()))
			assert.NoError(t, <-done)
		})
	}
}
