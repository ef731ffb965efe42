package postgres_test

import (
	"context"
	"log/slog"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/servicetest"
)

func TestServiceCalls(t *testing.T) {
	t.Parallel()
	servicetest.Run(t, servicetest.Store{Open: func(t *testing.T) goferry.DB {
		pool, err := pgxpool.New(context.Background(), server.ConnString("postgres")) // Without the timeouts of newPool.
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(pool.Close)
		return open(t, pool, newSchema(t))
	}})
}

// openCounter opens the service "counter", which adds up its commands.
func openCounter(t *testing.T, db goferry.DB, views ...goferry.View[int]) *goferry.Service[int, int, int] {
	t.Helper()

	d := goferry.Define("counter", func(_, n int) ([]int, error) { return []int{n}, nil }, func(sum, n int) int { return sum + n })
	d.Views = views
	d.Logger = slog.New(slog.DiscardHandler)

	service := assert.Value(goferry.Open(t.Context(), db, d))
	t.Cleanup(func() { assert.Must(t, service.Close(context.Background())) })

	return service
}
