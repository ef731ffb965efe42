package postgres_test

import (
	"testing"

	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/servicetest"
	"github.com/goferry/goferry/internal/testenv/pgserver"
)

// Law SharedCleanups. The restart also gives every log another fence.
func TestRemovalThroughAnOutage(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a server")
	}

	own, err := pgserver.Start()
	assert.Must(t, err)
	t.Cleanup(func() { assert.NoError(t, own.Close()) })

	process := func() *postgres.DB {
		pool := newPool(t, own.ConnString("postgres"), nil)
		assert.Must(t, postgres.Migrate(t.Context(), pool, postgres.Config{}))
		return open(t, pool, postgres.Config{})
	}
	servicetest.RemovalThroughOutage(t, process(), process(), func() {
		own.Kill()
		assert.Must(t, own.Run())
	})
}
