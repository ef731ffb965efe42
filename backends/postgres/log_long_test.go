package postgres_test

import (
	"context"
	"os/exec"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/testenv/pgserver"
	"github.com/goferry/goferry/sim"
)

// longLog is how many entries the log of TestLongLog has when its processes begin.
const longLog = 100_000

// TestLongLog also kills the server after the two processes that write, or cuts its power.
func TestLongLog(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("writes a very long log")
	}
	var serving *pgserver.Server // Nil unless processes write.
	serve := func(t *testing.T, dir string) *pgserver.Server {
		t.Helper()
		letIn(t, dir)
		own, err := pgserver.In(dir)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(own.Quit)
		return own
	}
	storetest.LongLog(t, longLog, sim.Child[storetest.Database]{
		Start: func(t *testing.T, dir string) *exec.Cmd {
			if serving == nil {
				serving = serve(t, dir)
			}
			return child(t, "write long", serving.ConnString("postgres"))
		},
		Open: func(t *testing.T, dir string) storetest.Database {
			if serving != nil {
				serving.Kill()
				serving = nil
			}
			pool := newPool(t, serve(t, dir).ConnString("postgres"), nil)
			if err := postgres.Migrate(t.Context(), pool, postgres.Config{}); err != nil {
				t.Fatal(err)
			}
			return open(t, pool, postgres.Config{}).Kind
		},
		PowerCuts: true,
	})
}

// childLongLog writes to the log of TestLongLog.
func childLongLog(ctx context.Context, args []string) error {
	pool, err := pgxpool.New(ctx, args[0])
	if err != nil {
		return err
	}
	db, err := postgres.Open(ctx, pool, postgres.Config{})
	if err != nil {
		return err
	}
	return storetest.WriteLongLog(ctx, db.Kind)
}
