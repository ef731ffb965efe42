package postgres_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
)

const builtIndex = "CREATE INDEX view_row_order ON goferry.view_row USING btree (kind, key, seq) WHERE (seq > 0)"

// indexTest has a database to itself, because a build waits for all transactions of its database.
type indexTest struct {
	*testing.T
	database string
	pool     *pgxpool.Pool
	errors   atomic.Int64 // How many errors the server has sent to the DBs of process.
}

func TestRowsIndex(t *testing.T) {
	t.Parallel()

	database := fmt.Sprint("index", schemas.Add(1))
	run(t, admin, "CREATE DATABASE "+database)
	pool := newPool(t, server.ConnString(database)+" search_path=public", nil)

	for name, test := range map[string]func(*indexTest){
		"several callers":  func(t *indexTest) { t.buildsOnce(server.ConnString(database) + " lock_timeout=100") },
		"PgBouncer":        (*indexTest).buildsThroughPooler,
		"interrupted":      (*indexTest).replacesLeftover,
		"migration tool":   (*indexTest).awaitsMigrationTool,
		"other indexes":    (*indexTest).recognizesDefinitions,
		"partitioned rows": (*indexTest).indexesPartitions,

		"empty":                   func(t *indexTest) { t.buildsBesideReport(server.ConnString(database)) },
		"empty, PgBouncer":        (*indexTest).buildsBesideReportThroughPooler,
		"empty partitions":        (*indexTest).indexesPartitionsBesideReport,
		"empty, with a leftover":  (*indexTest).replacesLeftoverBesideReport,
		"empty, but large":        (*indexTest).buildsConcurrentlyIfLarge,
		"empty, but growing":      (*indexTest).buildsConcurrentlyIfGrownMeanwhile,
		"empty, odd name":         (*indexTest).quotesNames,
		"empty, without PL/pgSQL": (*indexTest).buildsWithoutPLpgSQL,
	} {
		t.Run(name, func(t *testing.T) {
			run(t, pool, "DROP SCHEMA IF EXISTS goferry CASCADE")
			assert.Must(t, postgres.Migrate(t.Context(), pool, postgres.Config{}))
			test(&indexTest{T: t, database: database, pool: pool})
		})
	}
}

// process opens a DB on a pool of one connection.
func (t *indexTest) process(address string) *postgres.DB {
	return open(t.T, newPool(t.T, address, func(c *pgxpool.Config) {
		c.MaxConns = 1
		c.ConnConfig.OnPgError = func(*pgconn.PgConn, *pgconn.PgError) bool {
			t.errors.Add(1)
			return true
		}
	}), postgres.Config{})
}

// indexes returns an expression for each index that is not unique, on view_row or a partition.
func (t *indexTest) indexes(expression string) []string {
	rows, _ := t.pool.Query(t.Context(), "SELECT ("+expression+")::text FROM pg_index WHERE indrelid::regclass::text ~ 'view_row' AND NOT indisunique")
	return assert.Value(pgx.CollectRows(rows, pgx.RowTo[string]))
}

func (t *indexTest) wantBuilt() {
	t.Helper()
	assert.EqualSlices(t, t.indexes("indisvalid || ' ' || pg_get_indexdef(indexrelid)"), []string{"true " + builtIndex})
}

// stall starts build, and holds it up with a writer's transaction once it has an invalid index.
func (t *indexTest) stall(build func() error) (resume func(), result <-chan error) {
	writer := assert.Value(t.pool.Begin(t.Context()))
	resume = func() { writer.Rollback(context.Background()) }
	t.Cleanup(resume)
	assert.Value(writer.Exec(t.Context(), "LOCK goferry.view_row IN ROW EXCLUSIVE MODE"))

	done := make(chan error, 1)
	go func() { done <- build() }()
	storetest.Until(t, "an invalid index", func() bool { return len(t.indexes("1")) > 0 || len(done) > 0 })

	return resume, done
}

// wantWait checks that db keeps waiting for a stalled build.
func (t *indexTest) wantWait(db *postgres.DB) {
	t.Helper()

	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()

	assert.ErrorIs(t, db.Engine("test").IndexRows(ctx), context.DeadlineExceeded)
	assert.Equal(t, assert.Value(db.Engine("test").RowsIndexed(t.Context())), false)
}

func (t *indexTest) buildsOnce(address string) {
	dbs := []*postgres.DB{t.process(address), t.process(address), t.process(address), t.process(address)}
	resume, result := t.stall(func() error {
		return errors.Join(concurrently(len(dbs), func(i int) error { return dbs[i].Engine("test").IndexRows(t.Context()) })...)
	})
	first := t.indexes("indexrelid")

	for i, db := range dbs {
		assert.Must(t, db.Engine("test").Put(t.Context(), fmt.Sprint(i), outboxtest.StoredRows("a")))
	}
	t.wantWait(open(t.T, t.pool, postgres.Config{}))

	resume()
	assert.Must(t, <-result)
	t.wantBuilt()
	assert.EqualSlices(t, t.indexes("indexrelid"), first)
	assert.Equal(t, t.errors.Load(), 0)
}

func (t *indexTest) buildsThroughPooler() {
	pooler := assert.Value(server.Pooler())
	t.Cleanup(func() { pooler.Close() })

	t.buildsOnce(pooler.ConnString(t.database) + " default_query_exec_mode=exec")
}

func (t *indexTest) replacesLeftover() {
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()

	e := t.process(server.ConnString(t.database)).Engine("test")
	resume, result := t.stall(func() error { return e.IndexRows(ctx) })
	interrupt()
	assert.ErrorIs(t, <-result, context.Canceled)

	storetest.Until(t, "the end of the build", func() bool {
		return len(texts(t.T, "SELECT phase FROM pg_stat_progress_create_index WHERE datname = $1", t.database)) == 0
	})
	resume()
	assert.EqualSlices(t, t.indexes("indisvalid"), []string{"false"})

	// A process can start and write beside the leftover.
	e = t.process(server.ConnString(t.database) + " default_query_exec_mode=simple_protocol").Engine("test")
	assert.Must(t, e.Put(t.Context(), "k", outboxtest.StoredRows("a")))

	assert.Must(t, errors.Join(concurrently(3, func(int) error { return e.IndexRows(t.Context()) })...))
	t.wantBuilt()
}

func (t *indexTest) awaitsMigrationTool() {
	role, grant := newAppRole(t.T, "goferry")
	run(t.T, t.pool, grant)

	app := t.process(server.ConnString(t.database) + " user=" + role)
	assert.ErrorContains(t, app.Engine("test").IndexRows(t.Context()), "must be owner")

	file := string(assert.Value(os.ReadFile("rows_index.sql")))
	resume, result := t.stall(func() error { return assert.Err(t.pool.Exec(t.Context(), file)) })
	t.wantWait(app)

	resume()
	assert.Must(t, app.Engine("test").IndexRows(t.Context()))
	assert.Must(t, <-result)
	t.wantBuilt()

	run(t.T, t.pool, "ALTER INDEX goferry.view_row_order RENAME TO mine")
	assert.Must(t, app.Engine("test").IndexRows(t.Context()))
}

func (t *indexTest) recognizesDefinitions() {
	e := t.process(server.ConnString(t.database)).Engine("test")

	for definition, equivalent := range map[string]bool{
		"(kind, key, seq DESC) INCLUDE (id) WHERE seq > '0'": true,
		"(kind, key, seq)": false,
		"(kind, key, seq) WHERE seq > 0 AND kind = 'test'": false,
		"(kind, seq, key) WHERE seq > 0":                   false,
		"(kind, key, seq NULLS FIRST) WHERE seq > 0":       false,
		`(kind, key COLLATE "POSIX", seq) WHERE seq > 0`:   false,
		"USING brin (kind, key, seq) WHERE seq > 0":        false,
	} {
		run(t.T, t.pool, "CREATE INDEX view_row_order ON goferry.view_row "+definition)

		// Another index that has the name is reported, and stays.
		if err := e.IndexRows(t.Context()); (err == nil) != equivalent {
			t.Errorf("%s: got %v", definition, err)
		}
		run(t.T, t.pool, "DROP INDEX goferry.view_row_order")
	}
}

func (t *indexTest) indexesPartitions() {
	run(t.T, t.pool, `SET LOCAL search_path = goferry; ALTER TABLE view_row RENAME TO old;
		CREATE TABLE view_row (LIKE old INCLUDING ALL) PARTITION BY LIST (kind);
		CREATE TABLE view_row_a PARTITION OF view_row FOR VALUES IN ('a') PARTITION BY HASH (key);
		CREATE TABLE view_row_with_a_name_that_is_as_long_as_the_server_allows_it_01 PARTITION OF view_row_a FOR VALUES WITH (MODULUS 2, REMAINDER 0);
		CREATE TABLE "view_row A" PARTITION OF view_row_a FOR VALUES WITH (MODULUS 2, REMAINDER 1)`)

	e := t.process(server.ConnString(t.database)).Engine("test")
	assert.Must(t, e.IndexRows(t.Context()))

	run(t.T, t.pool, "CREATE TABLE goferry.view_row_b PARTITION OF goferry.view_row DEFAULT")
	assert.Equal(t, assert.Value(e.RowsIndexed(t.Context())), false)

	assert.Must(t, e.IndexRows(t.Context()))
	assert.EqualSlices(t, t.indexes("indisvalid"), []string{"true", "true", "true"})
}
