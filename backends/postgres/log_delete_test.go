package postgres_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/bundled"
	"github.com/goferry/goferry/internal/suites/servicetest"
)

// wantLogs checks the number of rows in the table log, and that no other table has a row without its log.
func wantLogs(t *testing.T, db *postgres.DB, want int) {
	t.Helper()
	const count = `SELECT (SELECT count(*) FROM SCHEMA.log), count(*) FROM (
		SELECT log FROM SCHEMA.entry UNION ALL SELECT log FROM SCHEMA.mark UNION ALL SELECT log FROM SCHEMA.left_out
	) AS rows WHERE log NOT IN (SELECT id FROM SCHEMA.log)`

	var logs, orphans int
	assert.Must(t, admin.QueryRow(t.Context(), db.In(count)).Scan(&logs, &orphans))
	if logs != want || orphans > 0 {
		t.Errorf("got %d logs and %d rows without one, want %d and none", logs, orphans, want)
	}
}

// storeLog creates a log of so many entries, whose IDs are their offsets, and returns its fence.
func storeLog(t *testing.T, e durable.LogEngine, key string, length int) backends.Fence {
	t.Helper()
	var entries []durable.StoredEntry
	for pos, id := range numbered(length) {
		entries = append(entries, durable.StoredEntry{Pos: int64(pos), ID: id, Body: []byte("body")})
	}

	fence, _, err := e.CommitLog(t.Context(), key, 0, []byte("state"), entries)
	assert.NoError(t, err)
	return fence
}

// Law SharedCleanups.
func TestConcurrentCleanups(t *testing.T) {
	t.Parallel()
	for name, set := range modes {
		t.Run(name, func(t *testing.T) {
			db := newDB(t, set)
			wantLogs(t, db, storetest.ExpiresTogether(t, db.Engine("test")))
		})
	}

	db := newDB(t, nil)
	wantLogs(t, db, storetest.ExpiresTogether(t, db.Engine("test")))
}

// Law BoundedCostOfRemoval. Without sharing, each key would take at least six round trips.
func TestRemovalsShareRoundTrips(t *testing.T) {
	servicetest.RemovalCost(t, 2, func(t *testing.T) (goferry.DB, func() int) {
		var sent statements
		db := newDB(t, func(c *pgxpool.Config) { c.ConnConfig.Tracer = &sent })
		return db, func() int { return int(sent.trips.Load()) }
	})
}

// Law AtomicDeletion: a checkpoint is created while the deletion of its log waits for the lock.
func TestDeleteWhileAKeyIsRegistered(t *testing.T) {
	t.Parallel()
	r := newRace(t)
	log := r.longer(5)

	addMark := func() error {
		const sql = `WITH held AS (SELECT id FROM SCHEMA.log FOR SHARE)
			INSERT INTO SCHEMA.mark (log, view, fence, shown, behind) SELECT id, 99, 1, 0, true FROM held`
		_, err := r.tx.Exec(t.Context(), r.db.In(sql))
		return err
	}
	r.run(addMark, func() error { return r.store.Delete(t.Context(), "k", log) })
	wantLogs(t, r.db, 0)
}

// Law AtomicDeletion: the deletion of a short log finishes interrupted ones too, but only those of its own kind.
func TestAShortDeletionFinishesAnInterruptedOne(t *testing.T) {
	t.Parallel()
	db := newDB(t, nil)
	kinds := []durable.LogEngine{db.Engine("a"), db.Engine("b"), db.Engine("c")}
	for _, e := range kinds {
		storeLog(t, e, "interrupted", 2500)
	}
	run(t, admin, db.In("UPDATE SCHEMA.log SET key = NULL"))

	errs := concurrently(40, func(i int) error {
		e, key := kinds[i%2], fmt.Sprint(i)
		return e.DeleteLog(t.Context(), key, storeLog(t, e, key, bundled.ShortLog))
	})
	assert.NoError(t, errors.Join(errs...))
	wantLogs(t, db, 1)

	assert.ErrorIs(t, kinds[2].DeleteLog(t.Context(), "interrupted", 1), backends.ErrConflict)
	wantLogs(t, db, 0)
}

// Law AtomicDeletion: a deletion that has detached its log must not report that nothing was written.
func TestAFailedPurgeIsAnUnknownOutcome(t *testing.T) {
	t.Parallel()
	db := newDB(t, nil)
	e := db.Engine("test")
	fence := storeLog(t, e, "k", bundled.ShortLog+1)
	run(t, admin, db.In(`
		CREATE TABLE SCHEMA.pins (log bigint, pos bigint, FOREIGN KEY (log, pos) REFERENCES SCHEMA.entry);
		INSERT INTO SCHEMA.pins SELECT log, pos FROM SCHEMA.entry`))

	assert.ErrorIs(t, e.DeleteLog(t.Context(), "k", fence), backends.ErrUnknown)
	assert.ErrorIs(t, e.DeleteLog(t.Context(), "k", fence), backends.ErrConflict)
	wantLogs(t, db, 1)

	run(t, admin, db.In("DROP TABLE SCHEMA.pins"))
	assert.ErrorIs(t, e.DeleteLog(t.Context(), "k", fence), backends.ErrConflict)
	wantLogs(t, db, 0)
}

// Law AtomicDeletion: concurrent deletions share their work, but none succeeds before its own entries are gone. A
// foreign key that pins one entry of each log shows that without a race.
func TestConcurrentDeletionsAwaitTheirPurges(t *testing.T) {
	t.Parallel()

	const lastOffset = 1000 // It is on the second page.
	tests := map[string]struct {
		share  func(*postgres.DB, int)
		pinned int
		want   error
	}{
		"nothing fails":                   {(*postgres.DB).SharePurges, -1, nil},
		"the shared page fails":           {(*postgres.DB).SharePurges, 0, backends.ErrUnknown},
		"a later page fails":              {(*postgres.DB).SharePurges, lastOffset, backends.ErrUnknown},
		"the logs were detached together": {(*postgres.DB).ShareDeletions, 0, backends.ErrUnknown},
	}

	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			db := newDB(t, nil)
			engines := []durable.LogEngine{db.Engine("a"), db.Engine("a"), db.Engine("b")}

			var fences []backends.Fence
			for i, e := range engines {
				fences = append(fences, storeLog(t, e, fmt.Sprint(i), lastOffset+1))
			}
			ids := texts(t, db.In("SELECT id::text FROM SCHEMA.log ORDER BY key"))
			run(t, admin, db.In(`
				CREATE TABLE SCHEMA.pins (log bigint, pos bigint, FOREIGN KEY (log, pos) REFERENCES SCHEMA.entry);
				INSERT INTO SCHEMA.pins SELECT log, pos FROM SCHEMA.entry WHERE pos = `+fmt.Sprint(tt.pinned)))

			tt.share(db, len(engines))
			errs := concurrently(len(engines), func(i int) error {
				err := engines[i].DeleteLog(t.Context(), fmt.Sprint(i), fences[i])
				if err == nil {
					assert.Equal(t, fmt.Sprint(texts(t, db.In("SELECT count(*)::text FROM SCHEMA.entry WHERE log = "+ids[i]))), "[0]")
				}
				return err
			})

			for _, err := range errs {
				assert.ErrorIs(t, err, tt.want)
			}
		})
	}
}

// Law SharedCleanups: the other keys of a shared cleanup do not wait for a key that another session has locked.
func TestALockedKeyDelaysNoOtherCleanup(t *testing.T) {
	t.Parallel()
	const keys = 40
	db := newDB(t, nil)
	e := db.Engine("test")
	fences := concurrently(keys, func(i int) backends.Fence { return storeLog(t, e, fmt.Sprint(i), 2) })
	unlock := inOpenTx(t, db.In("SELECT FROM SCHEMA.log WHERE key IN ('0', '1') FOR UPDATE"))

	cleanUp := func(ctx context.Context, i int) error {
		if i%2 == 0 {
			if _, err := e.ExpireLog(ctx, fmt.Sprint(i), []durable.StoredEntry{{ID: "0"}}); err != nil {
				return err
			}
		}
		return e.DeleteLog(ctx, fmt.Sprint(i), fences[i])
	}

	results := make(chan error)
	for i := range keys {
		go func() { results <- cleanUp(t.Context(), i) }()
	}
	for range keys - 2 {
		assert.NoError(t, <-results)
	}
	wantLogs(t, db, 2)

	unlock()
	assert.NoError(t, errors.Join(<-results, <-results))
	wantLogs(t, db, 0)
}
