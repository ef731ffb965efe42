package postgres_test

import (
	"context"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/isolation"
	"github.com/goferry/goferry/internal/testenv/proxy"
)

// inSchema is a database that knows where its tables are.
type inSchema struct {
	*postgres.DB
	schema string
}

func TestIsolationOfKeys_WhileManyAreStuck(t *testing.T) {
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

// slowCommits makes each transaction of the store hold its locks for 600 ms longer while the table slow has a row.
const slowCommits = `
	CREATE TABLE SCHEMA.slow ();
	CREATE FUNCTION SCHEMA.linger() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
		IF EXISTS (TABLE SCHEMA.slow) AND current_setting('test.slept', true) IS DISTINCT FROM 'yes' THEN
			PERFORM set_config('test.slept', 'yes', true), pg_sleep(0.6);
		END IF;
		RETURN NULL;
	END $$;
	CREATE CONSTRAINT TRIGGER linger AFTER UPDATE ON SCHEMA.mark INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION SCHEMA.linger()`

// With round trips of 10 ms, four connections carry 130 single transactions a second. It is not parallel,
// because its load needs the server.
func TestRecoveryOfStores_AfterEachFault(t *testing.T) {
	if testing.Short() {
		t.Skip("takes a minute")
	}
	const delay = 5 * time.Millisecond
	p := assert.Value(proxy.New("unix", server.Socket()))
	pool := assert.Value(pgxpool.New(context.Background(), connStringOf(p.Addr().String())+" pool_max_conns=4"))
	t.Cleanup(func() { p.Close(); pool.Close() })
	db := open(t, pool, newSchema(t))
	run(t, admin, db.In("CREATE TABLE SCHEMA.shown (key text);"+slowCommits))
	p.Slow(delay)
	var hanging atomic.Bool
	insert := db.In("INSERT INTO SCHEMA.shown VALUES ($1)")
	isolation.Recover(t, isolation.Site{
		DB: db, Conns: p.Peak, MaxConns: 24, // The pool, five more, and those that are closing or cancel a statement.
		View: goferry.TxView("view", func(_ context.Context, b *postgres.Batch, entries []goferry.Entry[isolation.Command]) error {
			for _, entry := range entries {
				b.Queue(insert, entry.Key)
			}
			if hanging.Load() && isolation.Hangs(entries[0].Key) {
				b.Queue("SELECT pg_sleep(60)")
			}
			return nil
		}),
		Rows: func() int {
			return assert.Value(strconv.Atoi(texts(t, db.In("SELECT count(*)::text FROM SCHEMA.shown"))[0]))
		},
		Faults: map[string]func() func(){
			"locked view table": func() func() { return inOpenTx(t, db.In("LOCK SCHEMA.shown")) },
			"hanging view":      isolation.Switch(&hanging),
			"slow commits": func() func() {
				run(t, admin, db.In("INSERT INTO SCHEMA.slow DEFAULT VALUES"))
				return func() { run(t, admin, db.In("DELETE FROM SCHEMA.slow")) }
			},
			"slow network":     func() func() { p.Slow(300 * time.Millisecond); return func() { p.Slow(delay) } },
			"frozen server":    p.Freeze,
			"dead connections": func() func() { p.BlackHole(); return func() {} },
		},
	})
}
