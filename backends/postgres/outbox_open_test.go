package postgres_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/internal/testenv/arrange"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
)

// These tests check outbox.Open in a process that has its keys to itself.

// tripCounter is a store in a bubble, where no sweep begins and no step is late during a batch.
type tripCounter struct {
	sent  statements
	store *receiptStore
}

func withTripCounter(t *testing.T, storeOf receiptsOf, poolSize int32, test func(*testing.T, *tripCounter)) {
	config := newSchema(t)

	synctest.Test(t, func(t *testing.T) {
		counter := new(tripCounter)
		pool := newPool(t, server.ConnString("postgres"), func(c *pgxpool.Config) {
			c.ConnConfig.Tracer = &counter.sent
			c.MaxConns = poolSize
		})
		counter.store = storeOf(open(t, pool, config))
		test(t, counter)
	})
}

// wantPerBatch checks the round trips of pay, once the key exists and the connection has prepared its statements.
func (c *tripCounter) wantPerBatch(t *testing.T, want int64, pay func(id string)) {
	t.Helper()
	const warmUp = 2
	arrange.AwaitFirstSweep()

	var trips []int64
	for id := range warmUp + 3 {
		c.sent.trips.Store(0)
		pay(fmt.Sprint(id))
		synctest.Wait()
		trips = append(trips, c.sent.trips.Load())
	}
	assert.EqualSlices(t, trips[warmUp:], []int64{want, want, want})
}

func TestOpenOutboxRoundTrips(t *testing.T) {
	zeroState := func(context.Context, string) (outboxtest.Account, error) { return outboxtest.Account{}, nil }
	tests := map[string]struct {
		write    paymentPipeline
		poolSize int32
		want     int64
	}{
		"empty Config":        {paymentsWith(outbox.Config{}), 4, 1},
		"Window":              {paymentsWith(outbox.Config{Window: 3}), 4, 1},
		"StartFrom":           {outbox.StartFrom(paymentsWith(outbox.Config{}), zeroState), 4, 1},
		"negative CacheBytes": {paymentsWith(outbox.Config{CacheBytes: -1}), 4, 2},
		"tiny CacheBytes":     {paymentsWith(outbox.Config{CacheBytes: 1}), 4, 2},
		"pool of three":       {paymentsWith(outbox.Config{}), 3, 1},
		"pool without rounds": {paymentsWith(outbox.Config{}), 2, 2},
	}

	onEachStore(t, func(t *testing.T, storeOf receiptsOf) {
		for name, test := range tests {
			t.Run(name, func(t *testing.T) {
				withTripCounter(t, storeOf, test.poolSize, func(t *testing.T, c *tripCounter) {
					payments := openOutbox(t, test.write, c.store, keyOfPayment)
					c.wantPerBatch(t, test.want, func(id string) { payCents(t, payments, id) })
				})
			})
		}
	})
}

func TestOpenOutboxChangesNoOtherPipelineOfItsTable(t *testing.T) {
	opened := paymentsWith(outbox.Config{})
	others := map[string]struct {
		write paymentPipeline
		want  int64
	}{
		"the same pipeline":   {opened, 2},
		"negative CacheBytes": {paymentsWith(outbox.Config{CacheBytes: -1}), 2},
		"with a cache":        {paymentsWith(outboxtest.Cached), 1},
	}

	onEachStore(t, func(t *testing.T, storeOf receiptsOf) {
		withTripCounter(t, storeOf, 4, func(t *testing.T, c *tripCounter) {
			payments := openOutbox(t, opened, c.store, keyOfPayment)
			c.wantPerBatch(t, 1, func(id string) { payCents(t, payments, id) })

			for key, other := range others {
				c.wantPerBatch(t, other.want, func(id string) {
					assert.Value(other.write.Provide(c.store).Call(t.Context(), key, []outboxtest.Payment{{ID: id}}))
				})
			}
		})
	})
}

// Each bad movement meets a cached record.
func TestOpenOutboxLetsAConstraintRefuseTheInput(t *testing.T) {
	t.Parallel()
	ctx, s := t.Context(), newGuardedTable(t)
	stock := openOutbox(t, movementsWith(outbox.Config{}), s.store, func(movement) string { return "k" })
	assert.Value(stock.Submit(ctx, movementOf("first")))
	booked := 1

	for _, bad := range badMovements() {
		_, errs := stock.SubmitAll(ctx, []movement{movementOf("before " + bad.ID), bad, movementOf("after " + bad.ID)})
		if errs[0] != nil || !failure.IsBadInput(errs[1]) || errs[2] != nil {
			t.Fatalf("%s: got %v, want a bad input between two good ones", bad.ID, errs)
		}

		booked += 2
		assert.Equal(t, assert.Value(stock.State(ctx, "k")), booked)
	}
	s.wantNumbered(booked)
}

func TestOpenOutboxStartsFromALoadedState(t *testing.T) {
	onEachStore(t, func(t *testing.T, storeOf receiptsOf) {
		db := newDB(t, nil)
		var loads atomic.Int64
		load := func(ctx context.Context, _ string) (account outboxtest.Account, err error) {
			loads.Add(1)
			err = db.Pool().QueryRow(ctx, "SELECT 1000").Scan(&account.Cents)
			return account, err
		}
		payments := openOutbox(t, outbox.StartFrom(paymentsWith(outbox.Config{}), load), storeOf(db), keyOfPayment)

		assert.Equal(t, assert.Value(payments.State(t.Context(), "0")).Cents, 1000)
		assert.Equal(t, payCents(t, payments, "a"), 1001)

		loads.Store(0)
		assert.Equal(t, payCents(t, payments, "b", "a", "c"), 1003)
		assert.Equal(t, assert.Value(payments.State(t.Context(), "0")).Cents, 1003)
		assert.Equal(t, loads.Load(), 0)
	})
}

func TestOpenOutboxFindsDuplicatesInItsWindow(t *testing.T) {
	onEachStore(t, func(t *testing.T, storeOf receiptsOf) {
		s, write := storeOf.inNewSchema(t), paymentsWith(outbox.Config{Window: 3})
		own := openOutbox(t, write, s.open(t), keyOfPayment)
		other := openOutbox(t, write, s.open(t), keyOfPayment)

		assert.Equal(t, payCents(t, own, "a", "b", "a"), 1)
		assert.Equal(t, payCents(t, own, "c"), 3)

		// The cached window lacks these.
		assert.Equal(t, payCents(t, other, "d", "e"), 5)
		assert.Equal(t, payCents(t, own, "d"), 4)
		assert.Equal(t, payCents(t, own, "f"), 6)

		assert.Equal(t, assert.Value(own.Await(t.Context(), "0", "d")), projected.Projected)
		assert.Equal(t, assert.Value(own.Await(t.Context(), "0", "a")), projected.Unknown)
	})
}

// Each change is one that the documentation recommends, and meets a cached record.
func TestOpenOutboxSeesCorrectionsAndResets(t *testing.T) {
	onEachStore(t, func(t *testing.T, storeOf receiptsOf) {
		t.Run("correction", func(t *testing.T) {
			store, write := storeOf(newDB(t, nil)), paymentsWith(outbox.Config{})
			payments := openOutbox(t, write, store, keyOfPayment)
			payCents(t, payments, "a", "b")

			record := assert.Value(write.Fold.Read(store, t.Context(), "0"))
			next := record
			next.State.Cents = 50
			assert.Value(write.Fold.Write(store, t.Context(), "0", record, next))

			assert.Equal(t, assert.Value(payments.State(t.Context(), "0")).Cents, 50)
			assert.Equal(t, payCents(t, payments, "c"), 51)
		})

		t.Run("reset", func(t *testing.T) {
			db := newDB(t, nil)
			receiptsInTable(db, "receipt") // So that one statement resets either store.
			reset := db.In("TRUNCATE SCHEMA.receipt, SCHEMA.view_row; DELETE FROM SCHEMA.record")
			own, other := openPayments(t, storeOf(db)), openPayments(t, storeOf(db))
			payCents(t, own, "a", "b")

			// The new record has had as many writes as the cached one.
			run(t, admin, reset)
			assert.Value(other.Submit(t.Context(), outboxtest.Payment{ID: "x", Cents: 10}))
			payCents(t, other, "y")
			assert.Equal(t, payCents(t, own, "a"), 12)

			// The cached record has no successor.
			run(t, admin, reset)
			assert.Equal(t, payCents(t, other, "y"), 1)
		})
	})
}
