package postgres_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
)

// inCachingModes runs test with a pool of one connection, in each query mode in which pgx has a cache.
func inCachingModes(t *testing.T, test func(t *testing.T, set func(*pgxpool.Config))) {
	for _, mode := range []pgx.QueryExecMode{pgx.QueryExecModeCacheStatement, pgx.QueryExecModeCacheDescribe} {
		t.Run(mode.String(), func(t *testing.T) {
			test(t, func(c *pgxpool.Config) {
				c.ConnConfig.DefaultQueryExecMode = mode
				c.MaxConns = 1
			})
		})
	}
}

// evictStatements fills the cache of a connection with the statements of an application.
func evictStatements(t *testing.T, pool *pgxpool.Pool) {
	t.Helper()
	var batch pgx.Batch
	for i := range pool.Config().ConnConfig.StatementCacheCapacity {
		batch.Queue(fmt.Sprint("SELECT ", i))
	}
	assert.Must(t, pool.SendBatch(t.Context(), &batch).Close())
}

// lockAsCreateIndex takes the lock that CREATE INDEX takes on the rows.
func lockAsCreateIndex(t *testing.T, db *postgres.DB) pgx.Tx {
	t.Helper()
	tx := assert.Value(newPool(t, server.ConnString("postgres"), nil).Begin(t.Context()))
	t.Cleanup(func() { tx.Rollback(context.Background()) })

	assert.Value(tx.Exec(t.Context(), db.In("LOCK SCHEMA.view_row IN SHARE MODE")))
	return tx
}

func TestOneWriteAfterAnEviction(t *testing.T) {
	t.Parallel()
	inCachingModes(t, func(t *testing.T, set func(*pgxpool.Config)) {
		db := newDB(t, set)
		write := func(key string, fence backends.Fence, ids ...string) (backends.Fence, error) {
			return db.Engine("test").CommitWithRows(t.Context(), key, fence, []byte("{}"), outboxtest.StoredRows(ids...))
		}

		// Each of these has its own statement.
		fence := assert.Value(write("k", 0, "a"))
		fence = assert.Value(write("k", fence, "b"))
		fence = assert.Value(write("k", fence, "c", "d"))

		evictStatements(t, db.Pool())
		lock := lockAsCreateIndex(t, db)
		for range 2 {
			assert.ErrorIs(t, assert.Err(write("new", 0, "x")), backends.ErrRefused)
			assert.ErrorIs(t, assert.Err(write("k", fence, "x")), backends.ErrRefused)
			assert.ErrorIs(t, assert.Err(write("k", fence, "x", "y")), backends.ErrRefused)
		}

		assert.Must(t, lock.Rollback(t.Context()))
		fence = assert.Value(write("k", fence, "e"))
		outboxtest.WantStored(t, db.Kind("test"), "k", fence, "{}", "a", "b", "c", "d", "e")
	})
}

func TestOneWritePreparesALostStatementAgain(t *testing.T) {
	t.Parallel()
	db := newDB(t, func(c *pgxpool.Config) { c.MaxConns = 1 })
	create := func(key string) error {
		return assert.Err(db.Engine("test").CommitWithRows(t.Context(), key, 0, []byte("{}"), nil))
	}

	assert.Must(t, create("a"))
	run(t, db.Pool(), "DEALLOCATE ALL")
	assert.ErrorIs(t, create("b"), backends.ErrRefused)
	assert.Must(t, create("b"))
}

// More projections are blocked than the pool has connections, and no connection has prepared their statement.
func TestBlockedProjectionsLeaveConnectionsForCommits(t *testing.T) {
	t.Parallel()
	const keys = 3
	ctx, config := t.Context(), newSchema(t)
	config.Timeout = 2 * storetest.Patience // No deadline frees a connection.
	db := open(t, newPool(t, server.ConnString("postgres"), func(c *pgxpool.Config) {
		c.ConnConfig.RuntimeParams["statement_timeout"] = "0"
		c.MaxConns = 2
	}), config)
	lock := lockAsCreateIndex(t, db)

	done := make(chan error, keys)
	for key := range int64(keys) {
		go func() {
			outcomes, err := outboxtest.Pay(ctx, newReceipts(db), outbox.Config{}, fmt.Sprint(key), "a")
			for _, outcome := range outcomes {
				err = errors.Join(err, outcome.Err)
			}
			done <- err
		}()
		storetest.Until(t, "a commit", func() bool {
			return len(done) > 0 || assert.Value(lock.Exec(ctx, db.In("SELECT FROM SCHEMA.record"))).RowsAffected() > key
		})

		// Each key has a refused write, a commit and a projection. Only the first projection waits instead of retrying.
		storetest.Until(t, "a blocked projection", func() bool { return int64(db.Stats().Transactions) >= 3+4*key })
	}

	assert.Must(t, lock.Rollback(ctx))
	for range keys {
		assert.Must(t, <-done)
	}
}

// pgx drops a statement that has timed out. Its retries must time out too, and only they may take another round trip.
func TestRetriesKeepTheirLockTimeout(t *testing.T) {
	t.Parallel()
	inCachingModes(t, func(t *testing.T, set func(*pgxpool.Config)) {
		var sent statements
		db := newDB(t, func(c *pgxpool.Config) {
			set(c)
			c.ConnConfig.Tracer = &sent
		})
		want := func(table string, blocked bool, trips int64) {
			t.Helper()
			sent.trips.Store(0)
			err := db.TransactBriefly(t.Context(), db.In("UPDATE SCHEMA."+table+" SET body = body"))
			if !blocked || !postgres.IsLockTimeout(err) {
				assert.Must(t, err)
			}
			assert.Equal(t, printed(err != nil, sent.trips.Load()), printed(blocked, trips))
		}
		assert.Value(outboxtest.Pay(t.Context(), newReceipts(db), outbox.Config{}, "k", "a"))
		want("view_row", false, 1)

		// A blocked attempt ends with a ROLLBACK.
		lock := lockAsCreateIndex(t, db)
		want("view_row", true, 2)
		want("view_row", true, 3)
		want("record", false, 1)

		// A locked row does not block the preparation.
		assert.Value(lock.Exec(t.Context(), db.In("SELECT FROM SCHEMA.record FOR UPDATE")))
		want("record", true, 2)
		want("record", true, 2)

		assert.Must(t, lock.Rollback(t.Context()))
		want("view_row", false, 2)
		want("view_row", false, 1)
	})
}

// writeCounter counts the requests on a connection. Unlike a tracer, it sees those in which pgx prepares statements.
type writeCounter struct {
	net.Conn
	writes *atomic.Int64
}

func (c writeCounter) Write(p []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(p)
}

func TestRoundTripsWithPreparations(t *testing.T) {
	t.Parallel()
	inCachingModes(t, func(t *testing.T, set func(*pgxpool.Config)) {
		config := newSchema(t)

		synctest.Test(t, func(t *testing.T) {
			var writes atomic.Int64
			engine := open(t, newPool(t, server.ConnString("postgres"), func(c *pgxpool.Config) {
				set(c)
				c.ConnConfig.DialFunc = func(_ context.Context, network, address string) (net.Conn, error) {
					conn, err := net.Dial(network, address)
					return writeCounter{conn, &writes}, err
				}
			}), config).Kind("test")
			synctest.Wait()

			tripsOf := func(key string, engine durable.Engine) (trips []int64) {
				for _, id := range []string{"a", "b", "c"} {
					writes.Store(0)
					assert.Value(outboxtest.Pay(t.Context(), outbox.OnEngine[outboxtest.Receipt](engine), outbox.Config{}, key, id))
					trips = append(trips, writes.Load())
				}
				return trips
			}
			assert.EqualSlices(t, tripsOf("one write", engine), []int64{6, 4, 2})
			assert.EqualSlices(t, tripsOf("two writes", outboxtest.InTwoWrites(engine)), []int64{7, 5, 4}) // It reads the rows separately.
		})
	})
}
