package postgres_test

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/isolation"
)

// inSchema is a database that knows where its tables are.
type inSchema struct {
	*postgres.DB
	schema string
}

func TestL89Isolation(t *testing.T) {
	t.Parallel()
	isolation.Run(t, isolation.Store{
		Open: func(t *testing.T) goferry.DB {
			pool, err := pgxpool.New(context.Background(), server.ConnString("postgres")) // Without the timeouts of newPool.
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(pool.Close)
			config := newSchema(t)
			return inSchema{open(t, pool, config), config.Schema}
		},
		TxViews: map[string]func(isolation.Hold) goferry.View[isolation.Command]{
			"Tx": isolation.TxView[postgres.Tx], "Batch": isolation.TxView[*postgres.Batch],
		},
		Lock: func(t *testing.T, db goferry.DB, keys []string) func() {
			tx, err := newPool(t, server.ConnString("postgres"), nil).Begin(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			release := func() { _ = tx.Rollback(context.Background()) }
			t.Cleanup(release)
			table := pgx.Identifier{db.(inSchema).schema, "log"}.Sanitize()
			if tag, err := tx.Exec(t.Context(), "SELECT FROM "+table+" WHERE key = ANY($1) FOR UPDATE", keys); err != nil || tag.RowsAffected() != int64(len(keys)) {
				t.Fatalf("got %v, %v, want %d rows locked", tag, err, len(keys))
			}
			return release
		},
	})
}
