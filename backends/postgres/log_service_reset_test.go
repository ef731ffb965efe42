package postgres_test

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
)

// emptyDB is the manual's way to reset a store between tests.
func emptyDB(ctx context.Context, pool *pgxpool.Pool) (*postgres.DB, error) {
	if _, err := pool.Exec(ctx, "DROP SCHEMA IF EXISTS goferry CASCADE"); err != nil {
		return nil, err
	}
	if err := postgres.Migrate(ctx, pool, postgres.Config{}); err != nil {
		return nil, err
	}
	return postgres.Open(ctx, pool, postgres.Config{})
}

func TestAServiceStartsAfreshAfterAReset(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	pool := newDatabase(t, "UTF8").pool

	var delivered atomic.Int64
	decide := func(_, n int) ([]int, error) { return []int{n}, nil }
	sums := goferry.Define("sum", decide, func(sum, n int) int { return sum + n })
	sums.Views = []goferry.View[int]{goferry.Subscription("count", func(context.Context, goferry.Entry[int]) error {
		delivered.Add(1)
		return nil
	})}

	for round := range int64(2) {
		db, err := emptyDB(ctx, pool)
		assert.Must(t, err)
		service, err := goferry.Open(ctx, db, sums)
		assert.Must(t, err)

		assert.NoError(t, assert.Err(service.Submit(ctx, "k", "id", 1)))
		assert.NoError(t, service.WaitIdle(ctx))
		assert.Equal(t, delivered.Load(), round+1)

		assert.NoError(t, service.Close(ctx))
		assert.NoError(t, db.Close())
	}
}
