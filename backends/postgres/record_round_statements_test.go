package postgres_test

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/backends/postgres/internal/pgerr"
	"github.com/goferry/goferry/internal/assert"
)

// allStatements counts every statement of a batch, even BEGIN and COMMIT.
type allStatements struct {
	statements
	count atomic.Int64
}

func (s *allStatements) TraceBatchQuery(context.Context, *pgx.Conn, pgx.TraceBatchQueryData) {
	s.count.Add(1)
}

func TestARoundTakesSixStatements(t *testing.T) {
	t.Parallel()
	var sent allStatements
	db := newDB(t, func(c *pgxpool.Config) { c.ConnConfig.Tracer = &sent })
	sent.count.Store(0)

	keys := []string{"a", "b", "c"}
	for _, err := range writeAll(t, db.RoundOf(keys...), keys, keys...) {
		assert.NoError(t, err)
	}
	assert.Equal(t, sent.count.Load(), 6)
}

// lockInRound runs one of the statements that lock the keys of a round, in a transaction that lasts until the test ends.
func lockInRound(t *testing.T, db *postgres.DB, name, key string) (tx pgx.Tx, locked int64, err error) {
	tx = assert.Value(db.Pool().Begin(t.Context()))
	t.Cleanup(func() { tx.Rollback(context.Background()) })

	assert.Value(tx.Exec(t.Context(), "SET LOCAL lock_timeout = 0"))
	tag, err := tx.Exec(t.Context(), db.RoundTexts()[name], []string{"test"}, []string{key})
	return tx, tag.RowsAffected(), err
}

// takeTurn holds the turn of key until the test ends. Unlike a round, it may stay idle.
func takeTurn(t *testing.T, db *postgres.DB, key string) {
	holder, locked, err := lockInRound(t, db, "tryLocks", key)
	assert.Must(t, err)
	assert.Equal(t, locked, 1)
	assert.Value(holder.Exec(t.Context(), "SET LOCAL idle_in_transaction_session_timeout = 0"))
}

func TestTheReadOfARoundHasItsSettingsEvenIfNoKeyWasLocked(t *testing.T) {
	t.Parallel()
	db := newDB(t, nil)
	takeTurn(t, db, "taken")

	for _, test := range []struct {
		statement, key string
		locked         int64
	}{
		{"tryLocks", "taken", 0},
		{"tryLocks", "free", 1},
		{"awaitLocks", "also free", 1},
	} {
		tx, locked, err := lockInRound(t, db, test.statement, test.key)
		assert.Must(t, err)
		assert.Equal(t, locked, test.locked)

		var settings []string
		assert.Must(t, tx.QueryRow(t.Context(), `SELECT ARRAY[current_setting('lock_timeout'),
			current_setting('idle_in_transaction_session_timeout'), current_setting('enable_seqscan')]`).Scan(&settings))
		assert.EqualSlices(t, settings, []string{"20ms", "2s", "off"})
		assert.Must(t, tx.Rollback(t.Context()))
	}
}

func TestAWaitingRoundSetsItsLimitBeforeItWaits(t *testing.T) {
	t.Parallel()
	db := newDB(t, nil)
	takeTurn(t, db, "taken")

	_, _, err := lockInRound(t, db, "awaitLocks", "taken")
	assert.Equal(t, pgerr.IsLockTimeout(err), true)
}

// A shared lock on a key that another round has just released would keep a third process from that key.
func TestARoundTakesNoSharedLock(t *testing.T) {
	t.Parallel()
	db := newDB(t, nil)
	assert.Must(t, writeInRound(t.Context(), joinRound(t, db, "k", true, "a"), "k", "a"))

	place := joinRound(t, db, "k", true, "b")
	defer place.Leave()

	const sharedLocks = `SELECT FROM pg_locks WHERE locktype = 'advisory' AND mode = 'ShareLock'
		AND classid::bigint << 32 | objid::bigint = hashtextextended('SCHEMAtest/k', 0)`
	assert.Equal(t, assert.Value(admin.Exec(t.Context(), db.In(sharedLocks))).RowsAffected(), 0)
}
