package postgres_test

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgconn/ctxwatch"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
)

// cancellingPool returns a pool with this application name. When a context ends, the pool sends a cancel request and
// waits for the statement's reply, instead of closing the connection.
func (c *cluster) cancellingPool(name string) *pgxpool.Pool {
	return newPool(c.t, c.primary.ConnString("postgres"), func(config *pgxpool.Config) {
		config.ConnConfig.RuntimeParams["application_name"] = name
		config.ConnConfig.BuildContextWatcherHandler = func(conn *pgconn.PgConn) ctxwatch.Handler {
			return &pgconn.CancelRequestContextWatcherHandler{Conn: conn, DeadlineDelay: storetest.Patience}
		}
	})
}

// cancelWhileWaiting cancels call once a session with this application name waits for the standby. It returns when that
// wait has ended too.
func (c *cluster) cancelWhileWaiting(name string, call func(context.Context) error) error {
	ctx, cancel := context.WithCancel(c.t.Context())
	done := c.startWaiting(name, func() error { return call(ctx) })
	cancel()

	storetest.Until(c.t, "the end of the wait", func() bool { return !c.isWaiting(name) })
	return <-done
}

func numberInTx[Tx any]() design {
	view := projected.InTx("view", func(idLogs, context.Context, Tx, string, []idLogRow) error { return nil })
	return func(t *testing.T, db *postgres.DB, kind string) numbering { return numberWithView(t, db, kind, view) }
}

func TestDurableAnswers_ACancelledWaitForTheStandbyIsNoSuccess(t *testing.T) {
	t.Parallel()
	c := newSynchronousCluster(t)

	paths := map[string]design{"tx": numberInTx[postgres.Tx](), "batch": numberInTx[*postgres.Batch]()}
	for _, name := range []string{"fold", "logs", "outbox", "no_round", "cached", "table", "table_cached"} {
		paths[name] = designs[name]
	}
	processes := map[string]numbering{}
	for name, start := range paths {
		processes[name] = start(t, open(t, c.cancellingPool(name), postgres.Config{}), name)
		assert.Value(processes[name].submit(t.Context(), "old"))
	}
	c.standby.Quit()

	for name, process := range processes {
		submit := func(ctx context.Context) error { return assert.Err(process.submit(ctx, "x")) }

		// The second call finds x on the primary, so it commits only a barrier.
		for _, cancelled := range []string{"commit", "barrier"} {
			t.Run(name+"/"+cancelled, func(t *testing.T) {
				assert.ErrorIs(t, c.cancelWhileWaiting(name, submit), backends.ErrUnknown)
			})
		}
	}

	t.Run("migration", func(t *testing.T) {
		pool := c.cancellingPool("migration")
		migrate := func(ctx context.Context) error { return postgres.Migrate(ctx, pool, postgres.Config{Schema: "other"}) }
		assert.ErrorIs(t, c.cancelWhileWaiting("migration", migrate), context.Canceled)
	})
}
