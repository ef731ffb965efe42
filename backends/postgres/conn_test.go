package postgres_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
)

// The application's transactions hold all connections of the pool while it submits.
func TestSubmitOnAnExhaustedPool(t *testing.T) {
	t.Parallel()
	config := postgres.Config{Schema: fmt.Sprint("exhausted_", schemas.Add(1))}
	run(t, admin, fmt.Sprintf("CREATE ROLE %[1]s LOGIN CONNECTION LIMIT 2; CREATE SCHEMA %[1]s AUTHORIZATION %[1]s", config.Schema))
	pool := newPool(t, server.ConnString("postgres")+" pool_max_conns=2 user="+config.Schema, nil)
	assert.Must(t, postgres.Migrate(t.Context(), pool, config))
	s := assert.Value(goferry.Open(t.Context(), open(t, pool, config), goferry.Define("sum",
		func(_, n int) ([]int, error) { return []int{n}, nil }, func(sum, n int) int { return sum + n })))
	defer s.Close(context.Background())
	for range 2 {
		defer assert.Value(pool.Begin(t.Context())).Rollback(t.Context())
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	defer cancel()
	_, err := s.Submit(ctx, "k", "1", 5)
	if _, ok := errors.AsType[*ferry.Error](err); !ok || !strings.Contains(err.Error(), "pool is exhausted (MaxConns is 2)") {
		t.Errorf("got %v, want a ferry.Error that names the pool", err)
	}

	run(t, admin, "ALTER ROLE "+config.Schema+" CONNECTION LIMIT -1") // Now it may open spare connections.
	assert.Equal(t, fmt.Sprint(assert.Value(s.Submit(t.Context(), "k", "1", 5)).Events), "[5]")
}
