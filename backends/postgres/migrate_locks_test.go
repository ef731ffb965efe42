package postgres_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/pgserver"
)

func ownServer(t *testing.T, settings ...string) *pgserver.Server {
	own := assert.Value(pgserver.Start(settings...))
	t.Cleanup(func() { own.Close() })
	return own
}

// migration is a call of Migrate in the background, and what the server has seen of it.
type migration struct {
	done                       chan error
	timeouts, deadlocks, polls atomic.Int64
}

func startMigration(ctx context.Context, t *testing.T, connString string, config postgres.Config) *migration {
	m := &migration{done: make(chan error, 1)}
	pool := newPool(t, connString, func(c *pgxpool.Config) {
		c.ConnConfig.Tracer = m
		c.ConnConfig.OnPgError = func(_ *pgconn.PgConn, err *pgconn.PgError) bool {
			if count := map[string]*atomic.Int64{"55P03": &m.timeouts, "40P01": &m.deadlocks}[err.Code]; count != nil {
				count.Add(1)
			}
			return true
		}
	})
	go func() { m.done <- postgres.Migrate(ctx, pool, config) }()
	return m
}

func (m *migration) TraceQueryStart(ctx context.Context, _ *pgx.Conn, query pgx.TraceQueryStartData) context.Context {
	if strings.Contains(query.SQL, "pg_locks") {
		m.polls.Add(1)
	}
	return ctx
}

func (*migration) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

func (m *migration) wait(t *testing.T) error {
	t.Helper()
	storetest.Until(t, "the end of the migration", func() bool { return len(m.done) > 0 })
	return <-m.done
}

// Law LiveMigration: whichever table a writer has begun with, it gets the others while a migration
// waits for it.
func TestMigrateLetsWritersFinish(t *testing.T) {
	t.Parallel()
	for first, then := range map[string]string{
		"log_view IN ROW SHARE MODE":         "log, mark IN ROW EXCLUSIVE MODE", // Creates a log.
		"log, mark IN ROW EXCLUSIVE MODE":    "log_view IN ACCESS SHARE MODE",   // Appends to one.
		"log, log_view IN ACCESS SHARE MODE": "mark, log IN ROW EXCLUSIVE MODE", // Runs a view.
	} {
		config := restored(t, "b655c3e")
		pool := newPool(t, server.ConnString("postgres")+" search_path="+config.Schema, nil)
		writer := assert.Value(pool.Begin(t.Context()))
		defer writer.Rollback(t.Context())
		assert.Value(writer.Exec(t.Context(), "LOCK "+first))
		done := make(chan error, 1)
		go func() {
			done <- postgres.MigrateFiles(t.Context(), pool, config.Schema, assert.Value(fs.Sub(postgres.Migrations, "migrations")))
		}()
		storetest.Until(t, "the migration to wait", func() bool {
			return len(done) > 0 || len(texts(t, "SELECT mode FROM pg_locks WHERE NOT granted AND $1 = ANY (pg_blocking_pids(pid))", writer.Conn().PgConn().PID())) > 0
		})
		if _, err := writer.Exec(t.Context(), "LOCK "+then); err != nil {
			t.Errorf("after %s: got %v, want %s", first, err, then)
		}
		assert.Must(t, errors.Join(writer.Rollback(t.Context()), <-done))
	}
}

// Law LiveMigration: a backup or an idle transaction costs writers one wait, however long it lasts.
func TestMigrateWaitsForALongTransaction(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("waits for lock timeouts")
	}
	for _, sql := range []string{"SELECT FROM %s.log", "SELECT FROM %s.log_view", "UPDATE %s.mark SET since = now()"} {
		t.Run(sql, func(t *testing.T) {
			t.Parallel()
			config := restored(t, "b655c3e")
			end := inOpenTx(t, fmt.Sprintf(sql, config.Schema))
			holder := texts(t, `SELECT DISTINCT pid::text FROM pg_locks JOIN pg_class c ON c.oid = relation
				WHERE relnamespace = $1::text::regnamespace AND mode <> 'ShareUpdateExclusiveLock'`, config.Schema)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			patient := startMigration(t.Context(), t, server.ConnString("postgres"), config)
			impatient := startMigration(ctx, t, server.ConnString("postgres"), config)
			storetest.Until(t, "polls", func() bool {
				return patient.timeouts.Load() > 1 || min(patient.polls.Load(), impatient.polls.Load()) > 10
			})
			run(t, admin, fmt.Sprintf("UPDATE %s.log SET len = len", config.Schema))
			assert.Equal(t, patient.timeouts.Load(), 1)
			cancel()
			if err := impatient.wait(t); !errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), holder[0]) {
				t.Errorf("got %v, want the cancellation and process %s", err, holder[0])
			}
			end()
			assert.Must(t, patient.wait(t))
		})
	}
}

// A trigger reports the deadlock, because the victim of a real one depends on timing.
func TestMigrateRetriesADeadlock(t *testing.T) {
	t.Parallel()
	config := restored(t, "b655c3e")
	run(t, admin, "SET LOCAL search_path = "+config.Schema+`; CREATE SEQUENCE attempt;
		CREATE FUNCTION once() RETURNS trigger LANGUAGE plpgsql AS $$
			BEGIN IF nextval('attempt') = 1 THEN RAISE deadlock_detected; END IF; RETURN NULL; END $$;
		CREATE TRIGGER once AFTER UPDATE ON schema_version EXECUTE FUNCTION once()`)
	m := startMigration(t.Context(), t, server.ConnString("postgres"), config)
	assert.Must(t, m.wait(t))
	assert.Equal(t, m.deadlocks.Load(), 1)
}

// The server cancels an autovacuum only for a session that has waited for deadlock_timeout.
func TestMigrateInterruptsAutovacuum(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a server")
	}
	own := ownServer(t, "autovacuum_naptime = 1", "autovacuum_vacuum_cost_delay = 100", "autovacuum_vacuum_cost_limit = 1")
	pool := newPool(t, own.ConnString("postgres"), nil)
	run(t, pool, dumpOf("b655c3e")+`; INSERT INTO goferry.mark (log, view, fence, shown, behind) SELECT 99, generate_series(1, 50000), 1, 0, true;
		DELETE FROM goferry.mark WHERE log = 99; ALTER TABLE goferry.mark SET (autovacuum_vacuum_threshold = 0)`)
	storetest.Until(t, "the autovacuum", func() bool {
		return assert.Value(pool.Exec(t.Context(), "SELECT FROM pg_stat_progress_vacuum WHERE relid = 'goferry.mark'::regclass")).RowsAffected() > 0
	})
	m := startMigration(t.Context(), t, own.ConnString("postgres"), postgres.Config{})
	assert.Must(t, m.wait(t))
	assert.Equal(t, m.timeouts.Load(), 0)
}
