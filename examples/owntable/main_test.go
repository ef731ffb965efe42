package owntable

import (
	"context"
	"log"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/pgserver"
	"github.com/goferry/goferry/outbox"
)

var server *pgserver.Server

func TestMain(m *testing.M) {
	if database, ok := os.LookupEnv(writerDatabase); ok {
		log.Fatal(writeForever(database))
	}

	// A deadlock must be reported before lock_timeout hides it.
	server = startServer("deadlock_timeout = 10ms", "autovacuum = off")
	defer server.Close()

	testDatabase = server.ConnString("postgres")
	m.Run()
}

// startServer returns a server that has the tables in its default schema.
func startServer(settings ...string) *pgserver.Server {
	ctx := context.Background()
	started := must(pgserver.Start(append(settings, "fsync = off")...)) // No test cuts the power.

	conn := must(pgx.Connect(ctx, started.ConnString("postgres")))
	defer conn.Close(ctx)

	if _, err := conn.Exec(ctx, Schema); err != nil {
		started.Close()
		panic(err)
	}
	return started
}

func configOf(s *pgserver.Server) *pgxpool.Config {
	return must(pgxpool.ParseConfig(s.ConnString("postgres")))
}

// process books a cent.
type process func(ctx context.Context, account, id string) (outbox.Outcome[Line], error)

func newProcess(t *testing.T, store outbox.Table[Line], config ferry.Config) process {
	config.Values = ferry.NoValues
	lanes := ferry.PerKey(config, func(p Posting) string { return p.Account }, Write.Provide(store).Call)
	t.Cleanup(func() { lanes.Close(context.Background()) })

	return func(ctx context.Context, account, id string) (outbox.Outcome[Line], error) {
		return lanes.Submit(ctx, Posting{Account: account, ID: id, Cents: 1})
	}
}

// operator is a session beside the table's pool.
type operator struct {
	t    *testing.T
	conn *pgx.Conn
}

func newOperator(t *testing.T, config *pgxpool.Config) operator {
	conn := must(pgx.ConnectConfig(t.Context(), config.ConnConfig))
	t.Cleanup(func() { conn.Close(context.Background()) })
	return operator{t, conn}
}

func (o operator) run(sql string) {
	o.t.Helper()
	assert.Must(o.t, assert.Err(o.conn.Exec(o.t.Context(), sql)))
}

func (o operator) number(selection string) (n int) {
	o.t.Helper()
	assert.Must(o.t, o.conn.QueryRow(o.t.Context(), "SELECT "+selection).Scan(&n))
	return n
}

// checkBooks checks that so many cents were booked, each with its own line and balance.
func (o operator) checkBooks(cents int) {
	o.t.Helper()
	assert.Equal(o.t, o.number("sum((convert_from(body, 'UTF8')::json #>> '{state,balance}')::int) FROM account"), cents)
	assert.Equal(o.t, o.number("count(*) FROM line"), cents)
	assert.Equal(o.t, o.number("count(DISTINCT (account, balance)) FROM line"), cents)
}

// sweep projects the pending accounts, as a sweeper does.
func sweep(t *testing.T, store outbox.Table[Line]) {
	t.Helper()
	for account, err := range store.PendingKeys(t.Context()) {
		assert.Must(t, err)
		assert.Must(t, assert.Err(Write.Provide(store).Resume(t.Context(), account)))
	}
}

func until(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !holds(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("waited in vain for %s", what)
		}
	}
}

func inParallel(callers int, call func(caller int)) {
	var calls sync.WaitGroup
	for caller := range callers {
		calls.Go(func() { call(caller) })
	}
	calls.Wait()
}
