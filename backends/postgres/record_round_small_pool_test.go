package postgres_test

import (
	"testing"
	"testing/synctest"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

func TestASmallPoolWarnsOnceAndHasNoCache(t *testing.T) {
	const (
		cached   = 1 // The round trips of a batch.
		uncached = 2
	)
	byHand := tripsWithConfig(outbox.Config{CacheBytes: 1 << 20})

	tests := []struct {
		name         string
		poolSize     int32
		maxViewConns int
		measure      tripsFunc
		trips        int64
		warning      string
	}{
		{"Open on two connections", 2, 0, tripsUnderOpen, uncached, "pool_size=2 max_view_conns=1"},
		{"Open on three", 3, 0, tripsUnderOpen, cached, ""},
		{"Open with one slot", 4, 1, tripsUnderOpen, uncached, "pool_size=4 max_view_conns=1"},
		{"by hand on two", 2, 0, byHand, uncached, "pool_size=2 max_view_conns=1"},
		{"by hand on three", 3, 0, byHand, cached, ""},
	}

	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := newStockTable(t, plainMovements, nil)
			s.config.MaxViewConns = test.maxViewConns

			synctest.Test(t, func(t *testing.T) {
				var sent statements
				s.t = t
				s = s.anotherProcess(func(c *pgxpool.Config) {
					c.ConnConfig.Tracer = &sent
					c.MaxConns = test.poolSize
				})
				bundled := outbox.OnEngine[movement](s.db.Kind("bundled"))

				logged := loggedDuring(func() {
					assert.Equal(t, test.measure(t, &sent, bundled), test.trips)
					assert.Equal(t, test.measure(t, &sent, s.store), test.trips)
				})

				if test.warning == "" {
					assert.Equal(t, logged, "")
				} else {
					wantOneWarning(t, logged, "postgres: the pool is too small", "at least three connections", test.warning)
				}
			})
		})
	}
}

// tripsFunc returns the round trips of a batch for a key that its process has just written to store.
type tripsFunc func(t *testing.T, sent *statements, store *outbox.Store[movement]) int64

func tripsUnderOpen(t *testing.T, sent *statements, store *outbox.Store[movement]) int64 {
	stock := assert.Value(outbox.Open(movementsWith(outbox.Config{}), store, func(movement) string { return "k" }, outbox.Options{}))

	trips := tripsOfLastMovement(sent, func(m movement) { assert.Value(stock.Submit(t.Context(), m)) })
	assert.NoError(t, stock.Close(t.Context()))
	return trips
}

func tripsWithConfig(config outbox.Config) tripsFunc {
	return func(t *testing.T, sent *statements, store *outbox.Store[movement]) int64 {
		write := movementsWith(config).Provide(store)
		return tripsOfLastMovement(sent, func(m movement) { assert.Value(write.Call(t.Context(), "k", []movement{m})) })
	}
}

// tripsOfLastMovement submits a few movements. The earlier ones create the key and prepare the statements.
func tripsOfLastMovement(sent *statements, submit func(movement)) int64 {
	for _, id := range []string{"a", "b", "c", "d"} {
		synctest.Wait()
		sent.trips.Store(0)
		submit(movementOf(id))
	}
	return sent.trips.Load()
}
