package adopt

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/pgserver"
	"github.com/goferry/goferry/outbox"
)

const (
	accounts = 40

	states      = "goferry.record WHERE kind = 'accounts'"
	lockTimeout = "55P03"
)

// These blocks run as the manual prints them.
var (
	deleteStates = blockUnder("### Leaving")
	reset        = blockUnder("### Resetting a test database")
)

// configs are for banks, and for pipelines that are wired by hand.
var configs = map[string]outbox.Config{
	"uncached": {CacheBytes: -1},
	"cached":   {CacheBytes: 1 << 20},
}

var (
	server    *pgserver.Server
	databases atomic.Int64
)

func TestMain(m *testing.M) {
	if os.Getenv(tellerDatabase) != "" {
		runTeller()
		return
	}

	// No standby ever connects, so a session with synchronous_commit=on waits for ever.
	server = assert.Value(pgserver.Start("synchronous_standby_names = '*'", "synchronous_commit = local"))
	defer server.Close()

	m.Run()
}

// database is that of the old application. Its accounts "1" to "40" have 1,000 cents each, from an entry with the ID "old".
type database struct {
	t       *testing.T
	address string
	admin   *pgxpool.Pool
}

func newDatabase(t *testing.T, scripts ...string) database {
	name := fmt.Sprintf("bank_%d_test", databases.Add(1))
	assert.Value(connect(t, server.ConnString("postgres")).Exec(t.Context(), "CREATE DATABASE "+name))

	address := server.ConnString(name) + " pool_max_conns=4"
	d := database{t: t, address: address, admin: connect(t, address)}
	d.run(readFile("schema.sql"))
	d.run("INSERT INTO account SELECT n, 1000 FROM generate_series(1, $1::int) AS n", accounts)
	d.run("INSERT INTO entry (account, id, cents, balance) SELECT id, 'old', balance, balance FROM account")
	assert.Must(t, postgres.Migrate(t.Context(), d.admin, postgres.Config{}))

	for _, script := range scripts {
		d.runScript(script)
	}
	return d
}

func connect(t *testing.T, address string) *pgxpool.Pool {
	pool := assert.Value(pgxpool.New(t.Context(), address))
	t.Cleanup(pool.Close)
	return pool
}

func readFile(name string) string { return string(assert.Value(os.ReadFile(name))) }

// blockUnder returns the manual's first block of SQL after heading.
func blockUnder(heading string) string {
	_, section, _ := strings.Cut(readFile("../../docs/existing.md"), heading+"\n")
	_, rest, _ := strings.Cut(section, "```sql\n")
	block, _, found := strings.Cut(rest, "```")
	if !found {
		panic("the manual has no SQL under " + heading)
	}
	return block
}

// open returns a bank with a pool of its own, as another process has. Its outbox.Config is empty unless config names one of configs.
func (d database) open(config string) *Bank {
	pool := connect(d.t, d.address)
	db := assert.Value(postgres.Open(d.t.Context(), pool, postgres.Config{}))
	bank := assert.Value(Open(d.t.Context(), pool, db, configs[config]))

	d.t.Cleanup(func() {
		assert.NoError(d.t, bank.Close(context.Background()))
		db.Close()
	})
	return bank
}

func (d database) run(sql string, args ...any) {
	d.t.Helper()
	assert.Must(d.t, assert.Err(d.admin.Exec(d.t.Context(), sql, args...)))
}

// runScriptWith runs a script together with one more statement in its transaction.
func (d database) runScriptWith(name, statement string) {
	d.t.Helper()
	d.run(strings.Replace(readFile(name), "COMMIT;", statement+"; COMMIT;", 1))
}

// runScript repeats a script until it gets its lock.
func (d database) runScript(name string) {
	d.t.Helper()
	var err error
	until(d.t, "the lock for "+name, func() bool {
		_, err = d.admin.Exec(d.t.Context(), readFile(name))
		return sqlState(err) != lockTimeout
	})
	assert.Must(d.t, err)
}

func (d database) count(from string, args ...any) (n int) {
	d.t.Helper()
	assert.Must(d.t, d.admin.QueryRow(d.t.Context(), "SELECT count(*) FROM "+from, args...).Scan(&n))
	return n
}

// awaitSessions waits until at least n sessions have this wait event.
func (d database) awaitSessions(n int, event string) {
	d.t.Helper()
	until(d.t, "sessions that wait for "+event, func() bool {
		return d.count("pg_stat_activity WHERE datname = current_database() AND wait_event = $1", event) >= n
	})
}

// checkBooks checks that each entry follows from the one before, and that the columns and the states are their sums.
func (d database) checkBooks() {
	d.t.Helper()
	assert.Equal(d.t, d.count(`(SELECT balance, sum(cents) OVER (PARTITION BY account ORDER BY number) FROM entry) AS e
		WHERE balance <> sum OR balance < 0`), 0)
	assert.Equal(d.t, d.count("account AS a WHERE balance <> (SELECT sum(cents) FROM entry WHERE account = a.id)"), 0)

	bank := d.open("uncached")
	for n := range accounts {
		account := fmt.Sprint(n + 1)
		record := assert.Value(bank.write.Fold.Read(bank.table, d.t.Context(), account))
		assert.Equal(d.t, d.count("account WHERE id = $1 AND balance = $2", account, record.State.Balance), 1)
	}
}

func wantBalance(t *testing.T, book func(context.Context, Posting) (int64, error), p Posting, want int64) {
	t.Helper()
	got, err := book(t.Context(), p)
	if got != want || err != nil {
		t.Errorf("%v: got %d and %v, want %d", p, got, err, want)
	}
}

func sqlState(err error) string {
	pgErr, ok := errors.AsType[*pgconn.PgError](err)
	if !ok {
		return ""
	}
	return pgErr.Code
}

func until(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); !holds(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("waited in vain for %s", what)
		}
	}
}
