package readmodel

import (
	"context"
	_ "embed"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/pgserver"
	"github.com/goferry/goferry/outbox"
)

//go:embed schema.sql
var schema string

var (
	server *pgserver.Server
	pool   *pgxpool.Pool
	db     *postgres.DB
	tables atomic.Int64
)

func TestMain(m *testing.M) {
	ctx := context.Background()
	server = must(pgserver.Start("autovacuum = off")) // The tests decide what the statistics say.
	defer server.Close()

	pool = must(pgxpool.New(ctx, server.ConnString("postgres")))
	defer pool.Close()
	must(pool.Exec(ctx, schema))

	must(0, postgres.Migrate(ctx, pool, postgres.Config{}))
	db = must(postgres.Open(ctx, pool, postgres.Config{}))
	defer db.Close()

	m.Run()
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// newTable returns a table with a kind, a schema and a pool of its own.
func newTable(t *testing.T) *Table { return newTableWith(t, pool.Config()) }

func newTableWith(t *testing.T, config *pgxpool.Config) *Table {
	name := fmt.Sprint("test_", tables.Add(1))
	config.ConnConfig.RuntimeParams["search_path"] = name
	config.ConnConfig.RuntimeParams["application_name"] = name

	own, err := pgxpool.NewWithConfig(t.Context(), config)
	assert.Must(t, err)
	t.Cleanup(own.Close)

	table := NewTable(db.Kind(name), own)
	run(t, table, "CREATE SCHEMA "+name+";"+schema)
	return table
}

func run(t *testing.T, table *Table, sql string, args ...any) {
	t.Helper()
	assert.Must(t, assert.Err(table.pool.Exec(t.Context(), sql, args...)))
}

func count(t *testing.T, table *Table, from string) (n int) {
	t.Helper()
	assert.Must(t, table.pool.QueryRow(t.Context(), "SELECT count(*) FROM "+from).Scan(&n))
	return n
}

// addHistory gives an account the lines from to to, behind the pipeline's back.
func addHistory(t *testing.T, table *Table, account string, from, to int) {
	t.Helper()
	run(t, table, `INSERT INTO line SELECT $1, md5(n::text), n, now(), 1, n, '' FROM generate_series($2::int, $3::int) AS n`, account, from, to)
}

// deposit books a cent for each of ids, in one batch. The ID is also the memo.
func deposit(t *testing.T, table outbox.Table[Line], account string, ids ...string) []outbox.Outcome[Line] {
	t.Helper()
	var batch []Posting
	for _, id := range ids {
		batch = append(batch, Posting{ID: id, Cents: 1, Memo: id})
	}

	outcomes, err := Write.Provide(table).Call(t.Context(), account, batch)
	assert.Must(t, err)
	return outcomes
}

// page returns the IDs on a page of the statement.
func page(t *testing.T, table *Table, account string, after int64, limit int) (ids []string) {
	t.Helper()
	entries, err := table.Statement(t.Context(), account, after, limit)
	assert.Must(t, err)

	for _, entry := range entries {
		ids = append(ids, entry.ID)
	}
	return ids
}

func stateOf(t *testing.T, table *Table, account string) Account {
	t.Helper()
	record, err := Write.Fold.Read(table, t.Context(), account)
	assert.Must(t, err)
	return record.State
}

// sweep projects an account as a sweeper does, and returns the number of lines that still wait.
func sweep(t *testing.T, table *Table, account string) int {
	t.Helper()
	failed, err := Write.Provide(table).Resume(t.Context(), account)
	assert.Must(t, err)
	return len(failed)
}

// nameOf returns the name of the kind and the schema of a table from newTable.
func nameOf(table *Table) string { return table.pool.Config().ConnConfig.RuntimeParams["search_path"] }

func until(t *testing.T, holds func() bool) {
	t.Helper()
	for start := time.Now(); !holds(); time.Sleep(5 * time.Millisecond) {
		if time.Since(start) > time.Minute {
			t.Fatal("the condition has not held for a minute")
		}
	}
}
