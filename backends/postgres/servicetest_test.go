package postgres_test

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/internal/servicetest"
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
