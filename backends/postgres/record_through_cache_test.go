package postgres_test

import (
	"testing"
	"testing/synctest"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim"
)

func writeCachedReceipts(db *postgres.DB) error {
	store := newReceipts(db)
	return sim.ForOutbox(func(*testing.T) *receiptStore { return store }, outboxtest.Cached, outboxtest.ReceiptOf).WriteForever(store)
}

func TestOutboxKitWithACache(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("kills servers")
	}

	guesses := outboxtest.ExpectGuesses(t)
	counted := func(db *postgres.DB) *receiptStore {
		return outbox.OnEngine[outboxtest.Receipt](guesses.On(db.Kind("test")))
	}
	testOutboxKit(t, outboxtest.Cached, counted, "serve and write cached")

	outboxtest.CachedStepKit(t, newDB(t, nil).Kind("steps"))
}

// payCached submits a batch to the key "k", and returns the number that its last input has among the key's entries.
func payCached(t *testing.T, store *receiptStore, ids ...string) int {
	t.Helper()
	outcomes, err := outboxtest.Pay(t.Context(), store, outboxtest.Cached, "k", ids...)
	assert.Must(t, err)
	return outcomes[len(ids)-1].Result.Row.After.Entries
}

func TestRoundTripsWithACache(t *testing.T) {
	t.Parallel()
	config := newSchema(t)
	config.MaxViewConns = 2 // This allows a cache on one connection.

	synctest.Test(t, func(t *testing.T) {
		var sent statements
		db := open(t, newPool(t, server.ConnString("postgres"), func(c *pgxpool.Config) {
			c.ConnConfig.Tracer = &sent
			c.MaxConns = 1
		}), config)
		synctest.Wait()

		batches := []struct {
			what  string
			ids   []string
			trips int64
		}{
			{"a new key", []string{"a"}, 2},
			{"one input", []string{"b"}, 1},
			{"two inputs", []string{"c", "d"}, 1},
			{"only a duplicate", []string{"a"}, 2},
			{"that duplicate again", []string{"a"}, 1},
			{"a new input", []string{"e"}, 2},
			{"another new input", []string{"f"}, 1},
			{"a duplicate and a new input", []string{"a", "g"}, 3},
			{"the same again", []string{"a", "h"}, 2},
			{"no duplicate", []string{"i"}, 2},
			{"no duplicate again", []string{"j"}, 1},
		}
		for _, key := range []string{"while the connection prepares its statements", "afterwards"} {
			store := receiptsWithoutRounds(db)
			for _, batch := range batches {
				sent.trips.Store(0)
				assert.Value(outboxtest.Pay(t.Context(), store, outboxtest.Cached, key, batch.ids...))

				if key == "afterwards" && sent.trips.Load() != batch.trips {
					t.Errorf("%s: got %d round trips, want %d", batch.what, sent.trips.Load(), batch.trips)
				}
			}
		}
	})
}

// checksCachedIDs submits new inputs and duplicates to a cached record, alone and in batches.
func checksCachedIDs(t *testing.T, db *postgres.DB) {
	t.Helper()
	store := outbox.OnEngine[outboxtest.Receipt](outboxtest.ExpectGuesses(t).On(db.Kind("cached")))

	assert.Equal(t, payCached(t, store, "a"), 1)
	assert.Equal(t, payCached(t, store, "b"), 2)
	assert.Equal(t, payCached(t, store, "a"), 1)
	assert.Equal(t, payCached(t, store, "c"), 3)
	assert.Equal(t, payCached(t, store, "d", "e"), 5)
	assert.Equal(t, payCached(t, store, "f", "b"), 2)
	assert.Equal(t, payCached(t, store, "g"), 7)
}

func TestGuessesAreChecked_ACachedRecordAppliesNoDuplicate(t *testing.T) {
	t.Parallel()
	checksCachedIDs(t, newDB(t, nil))
}

func TestGuessesAreChecked_ACachedRecordRejectsNothing(t *testing.T) {
	t.Parallel()
	db := newDB(t, nil)
	write := outbox.New(outboxtest.Payment.Ident, outboxtest.Book, outboxtest.Cached)
	own, other := newReceipts(db), newReceipts(db)
	pay := func(store *receiptStore, id string, cents int) error {
		outcomes := assert.Value(write.Provide(store).Call(t.Context(), "k", []outboxtest.Payment{{ID: id, Cents: cents}}))
		return outcomes[0].Result.Rejection
	}

	assert.NoError(t, pay(own, "a", 1))
	assert.NoError(t, pay(other, "b", 9))
	assert.NoError(t, pay(own, "c", -10))
	assert.ErrorIs(t, pay(other, "d", -10), outboxtest.ErrOverdrawn)
}

// Only the write that has skipped its read and has a duplicate fails. An ID of another key or kind is no duplicate.
func TestGuessesAreChecked_InASharedStatement(t *testing.T) {
	t.Parallel()
	ctx, db := t.Context(), newDB(t, nil)
	keys := []string{"z", "y", "x", "w"}
	assert.Value(db.Engine("other").CommitWithRows(ctx, "y", 0, []byte("a"), outboxtest.StoredRows("a")))
	first, _ := db.CommitRowsTogether(ctx, keys, make([]backends.Fence, 4), outboxtest.StoredRows("a", "b", "c", "d"))

	stale := first[0]
	fences := []backends.Fence{first[0], first[1], first[2], stale}
	second, errs := db.CommitRowsTogether(ctx, keys, fences, outboxtest.StoredRows("a", "a", "c", "e"), "z", "y", "w")
	for i, want := range []error{backends.ErrConflict, nil, nil, backends.ErrConflict} {
		assert.ErrorIs(t, errs[i], want)
	}

	outboxtest.WantStored(t, db.Kind("test"), "z", first[0], "a", "a")
	outboxtest.WantStored(t, db.Kind("test"), "y", second[1], "a", "b", "a")
	outboxtest.WantStored(t, db.Kind("test"), "w", first[3], "d", "d")
}

func TestACacheCommitsWhileRowsAreLocked(t *testing.T) {
	t.Parallel()
	commitsWhileRowsAreLocked(t, newDB(t, nil), fromCache)
}

func TestAGuessOvertakesNoTurn(t *testing.T) {
	t.Parallel()
	ctx, engine := t.Context(), newDB(t, nil).Engine("test")
	fence := assert.Value(engine.CommitWithRows(ctx, "k", 0, []byte("first"), nil))

	// Other tests may have all seats.
	var release func()
	storetest.Until(t, "a turn", func() bool {
		release = engine.TakeTurn(ctx, "k", storetest.Patience, storetest.Patience)
		return release != nil
	})
	defer release()

	for _, ids := range [][]string{{"a"}, {"a", "b"}} {
		_, err := engine.CommitUnread(ctx, "k", fence, []byte("early"), outboxtest.StoredRows(ids...))
		assert.ErrorIs(t, err, backends.ErrConflict)
	}
}

func TestACachedRecordDoesNotOutliveItsKey(t *testing.T) {
	t.Parallel()
	ctx, db := t.Context(), newDB(t, nil)
	engine, first, second := db.Kind("test"), newReceipts(db), newReceipts(db)
	payCached(t, first, "a")
	payCached(t, second, "b", "c")

	assert.Must(t, engine.Delete(ctx, "k", assert.Value(engine.Read(ctx, "k")).Fence))
	assert.Equal(t, payCached(t, second, "d", "e"), 2)
	assert.Equal(t, payCached(t, first, "f"), 3)
}

func TestACachedRecordDoesNotOutliveAFailover(t *testing.T) {
	t.Parallel()
	forgetsLostRecord(t, func(db *postgres.DB) payFunc {
		store := newReceipts(db)
		return func(ids ...string) int { return payCached(t, store, ids...) }
	})
}

// payFunc submits inputs to one key, and returns the number that the last has among the key's entries.
type payFunc func(ids ...string) int

// forgetsLostRecord fails over to a primary that lacks the cached record, and gives its stored fence to another.
func forgetsLostRecord(t *testing.T, newWriter func(*postgres.DB) payFunc) {
	c := newCluster(t)
	db := open(t, c.pool, postgres.Config{})
	own := newWriter(db)
	own("kept")

	c.detach()
	own("lost", "lost too")

	// A kind of OpenTable also has an older record, which is its claim.
	const newestFence = "SELECT max(fence) FROM SCHEMA.record"
	var lostFence int64
	assert.Must(t, c.pool.QueryRow(t.Context(), db.In(newestFence)).Scan(&lostFence))

	c.promote()
	assert.Equal(t, newWriter(db)("other"), 2)
	assert.Value(c.pool.Exec(t.Context(), db.In("UPDATE SCHEMA.record SET fence = $1 WHERE fence = ("+newestFence+")"), lostFence))
	assert.Equal(t, own("next"), 3)
}
