package postgres_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
)

// These tests check what a typed table shares with the bundled store: its keys among processes, its pool, and its DB.

// receiptsInTable opens a table whose index does not stop a second row for an ID, so only the engine can.
func receiptsInTable(db *postgres.DB, name string) *receiptStore {
	return receiptStoresInTable(db, name).direct
}

func receiptStoresInTable(db *postgres.DB, name string) pathStores[outboxtest.Receipt] {
	const definition = "(key text, id text, payment jsonb, after jsonb, PRIMARY KEY (key, id, after))"
	return storesOf[outboxtest.Receipt](ensureTable[outboxtest.Receipt](db, name, definition))
}

func TestTableWithUnroutedReplicas(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("makes thousands of commits")
	}

	failuresWith := func(t *testing.T, paths ...commitPath) int {
		config := newSchema(t)
		var fleet []*replica
		for _, path := range paths {
			db := withPoolOfFour(t, server.ConnString("postgres"), config)
			fleet = append(fleet, newReplicaOn(t, db, receiptStoresInTable(db, "receipt").on(path), path.config, 0))
		}
		return runFleet(t, 10, fleet...)
	}

	t.Run("rounds", func(t *testing.T) { assert.Equal(t, failuresWith(t, inRound, inRound, inRound), 0) })

	// Not all of them take turns, so calls may fail.
	t.Run("mixed paths", func(t *testing.T) { failuresWith(t, commitPaths...) })
}

// tablesShareAPool writes the same keys and IDs to two tables and a bundled kind at once, on every path.
func tablesShareAPool(t *testing.T, connString string, set func(*pgxpool.Config)) {
	db := open(t, newPool(t, connString, set), newSchema(t))

	var callers sync.WaitGroup
	for _, stores := range []pathStores[outboxtest.Receipt]{
		receiptStoresInTable(db, "first"), receiptStoresInTable(db, "second"), storesOf[outboxtest.Receipt](db.Kind("test")),
	} {
		for key, path := range commitPaths {
			callers.Go(func() {
				var numbers []int
				for _, ids := range [][]string{{"a"}, {"b"}, {"c", "d"}, {"a"}, {"b", "e"}} {
					outcomes, err := outboxtest.Pay(t.Context(), stores.on(path), path.config, fmt.Sprint(key), ids...)
					assert.NoError(t, err)
					for _, outcome := range outcomes {
						numbers = append(numbers, outcome.Result.Row.After.Entries)
					}
				}
				assert.EqualSlices(t, numbers, []int{1, 2, 3, 4, 1, 2, 5})
			})
		}
	}
	callers.Wait()

	for _, table := range []string{"first", "second", "view_row"} {
		assert.Equal(t, len(texts(t, db.In("SELECT id FROM SCHEMA."+table))), 5*len(commitPaths))
	}
}

func TestTableOnAPoolOfOne(t *testing.T) {
	t.Parallel()
	tablesShareAPool(t, server.ConnString("postgres")+" pool_max_conns=1", nil)
}

// The batches are of a new key, of one row, of two rows, and of a duplicate.
func TestTableRoundTripsPerBatch(t *testing.T) {
	t.Parallel()
	tests := []struct {
		path commitPath
		want []int64
	}{
		{withoutRound, []int64{2, 2, 2, 1}},
		{commitPath{config: outboxtest.Cached, noRound: true}, []int64{2, 1, 1, 2}},
		{inRound, []int64{2, 2, 2, 2}},
		{fromCache, []int64{2, 1, 1, 3}},
	}
	for _, test := range tests {
		config := newSchema(t)
		synctest.Test(t, func(t *testing.T) {
			var sent statements
			pool := newPool(t, server.ConnString("postgres"), func(c *pgxpool.Config) { c.ConnConfig.Tracer = &sent })
			store := receiptStoresInTable(open(t, pool, config), "receipt").on(test.path)
			synctest.Wait()

			tripsOf := func(key string) (trips []int64) {
				for _, ids := range [][]string{{"a"}, {"b"}, {"c", "d"}, {"a"}} {
					sent.trips.Store(0)
					assert.Value(outboxtest.Pay(t.Context(), store, test.path.config, key, ids...))
					synctest.Wait()
					trips = append(trips, sent.trips.Load())
				}
				return trips
			}
			tripsOf("while the connection prepares its statements")
			assert.EqualSlices(t, tripsOf("afterwards"), test.want)
		})
	}
}

func TestTableLagCountsItsOwnWaitingKeys(t *testing.T) {
	t.Parallel()
	ctx, s := t.Context(), newStockTable(t, plainMovements, nil)
	write := movementsWith(outbox.Config{})

	assert.Value(write.Fold.Provide(s.on(inTwoWrites).store).Call(ctx, "k", []movement{movementOf("a")}))
	assert.Equal(t, assert.Value(s.engine.Lag(ctx)).Pending, 1)
	assert.Equal(t, assert.Value(s.db.Kind("other").Lag(ctx)).Pending, 0)

	assert.Value(write.Provide(s.store).Resume(ctx, "k"))
	assert.Equal(t, assert.Value(s.engine.Lag(ctx)).Pending, 0)
}

// TestMain would find a goroutine that Close has left.
func TestTableIsClosedDuringCalls(t *testing.T) {
	t.Parallel()
	s := newStockTable(t, plainMovements, nil)

	var callers sync.WaitGroup
	var acknowledged atomic.Int64
	for key, path := range commitPaths {
		callers.Go(func() {
			for id := 0; ; id++ {
				outcome, err := s.on(path).submit(fmt.Sprint(key), movementOf(fmt.Sprint(id)))
				if err != nil {
					assert.ErrorIs(t, err, postgres.ErrClosed)
					return
				}
				if outcome.Err == nil {
					acknowledged.Add(1)
				}
			}
		})
	}
	callers.Go(func() {
		var err error
		for err == nil {
			_, err = openMovements(t.Context(), s.db)
		}
		assert.ErrorIs(t, err, postgres.ErrClosed)
	})

	storetest.Until(t, "some commits", func() bool { return acknowledged.Load() >= 20 })
	assert.NoError(t, s.db.Close())
	callers.Wait()

	assert.Equal(t, s.value("SELECT count(*) FROM SCHEMA.movement"), fmt.Sprint(acknowledged.Load()))
	assert.ErrorIs(t, assert.Err(openMovements(t.Context(), s.db)), postgres.ErrClosed)
}
