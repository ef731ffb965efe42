package sqlite

import (
	"testing"

	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/internal/assert"
)

// Law SharedCleanups.
func TestConcurrentCleanups(t *testing.T) {
	t.Parallel()
	db, _ := openFile(t)
	remaining := storetest.ExpiresTogether(t, engine{db, "test"})

	var logs, orphans int
	const count = `SELECT (SELECT count(*) FROM log), count(*) FROM entry WHERE log NOT IN (SELECT id FROM log)`
	assert.Must(t, db.readers.QueryRow(count).Scan(&logs, &orphans))
	assert.Equal(t, logs, remaining)
	assert.Equal(t, orphans, 0)
}

// Law AtomicDeletion.
func TestAShortDeletionFinishesInterruptedOnes(t *testing.T) {
	t.Parallel()
	for _, length := range []int{3, 2 * entriesPerPage} {
		db, _ := openFile(t)
		e := db.Kind("test")
		interrupted := commitEntries(t, e, 0, 0, length)
		detach := func(tx *tx) error { return tx.execFenced(detachLog, "test", "k", int64(interrupted)) }
		assert.Must(t, db.commit(t.Context(), []write{detach})[0])

		assert.Must(t, e.DeleteLog(t.Context(), "k", commitEntries(t, e, 0, 0, 3)))

		var rows int
		assert.Must(t, db.readers.QueryRow("SELECT (SELECT count(*) FROM log) + count(*) FROM entry").Scan(&rows))
		assert.Equal(t, rows, 0)
	}
}
