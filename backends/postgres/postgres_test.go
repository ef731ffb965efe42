package postgres_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"go.uber.org/goleak"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/durable/enginetest"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/testenv/pgserver"
)

// server is the server for all tests except those that stop or damage theirs. admin is a pool that
// prepares it.
var (
	server *pgserver.Server
	admin  *pgxpool.Pool
)

func TestMain(m *testing.M) {
	if part, ok := os.LookupEnv(childMode); ok {
		if err := children[part](context.Background(), os.Args[1:]); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	os.Exit(runTests(m))
}

// runTests fails if it cannot start a server, because skipped tests would look like tests that
// passed.
func runTests(m *testing.M) int {
	var err error
	if server, err = pgserver.Start(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	if admin, err = pgxpool.New(context.Background(), server.ConnString("postgres")); err != nil {
		fmt.Fprintln(os.Stderr, errors.Join(err, server.Close()))
		return 1
	}
	os.Setenv("DATABASE_URL", server.ConnString("postgres")) // For the example.
	status := m.Run()
	admin.Close()
	if err := server.Close(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	if err := goleak.Find(); err != nil && status == 0 {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return status
}

var kinds = storetest.Kinds(
	func(db *postgres.DB) storetest.Views { return durable.New[string](db.Kind("test"), storetest.Show) }, newRows)

type rowStore = durable.RowStore[string, storetest.Log, string, storetest.Entry]

func newRows(db *postgres.DB) *rowStore {
	return durable.NewRows[string](db.Kind("test"), storetest.Of, storetest.Entry.Ident)
}

// modes has settings that the pool of a user may have.
var modes = map[string]func(*pgxpool.Config){
	"serializable": func(c *pgxpool.Config) {
		c.ConnConfig.RuntimeParams["default_transaction_isolation"] = "serializable"
	},
	"simple protocol": func(c *pgxpool.Config) {
		c.ConnConfig.DefaultQueryExecMode = pgx.QueryExecModeSimpleProtocol
	},
	"no prepared statements": func(c *pgxpool.Config) {
		c.ConnConfig.DefaultQueryExecMode = pgx.QueryExecModeExec
	},
}

func newPool(t *testing.T, connString string, set func(*pgxpool.Config)) *pgxpool.Pool {
	t.Helper()
	config, err := pgxpool.ParseConfig(connString)
	if err != nil {
		t.Fatal(err)
	}
	// If a statement hangs, only its own test fails.
	config.ConnConfig.ConnectTimeout = storetest.Patience
	config.ConnConfig.RuntimeParams["statement_timeout"] = fmt.Sprint(storetest.Patience.Milliseconds())
	if set != nil {
		set(config)
	}
	pool, err := pgxpool.NewWithConfig(context.WithoutCancel(t.Context()), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(pool.Close)
	return pool
}

// skipBeforeVersion skips t on a server whose major version is lower.
func skipBeforeVersion(t *testing.T, major int) {
	t.Helper()
	var got int
	if err := admin.QueryRow(t.Context(), "SELECT current_setting('server_version_num')::int / 10000").Scan(&got); err != nil {
		t.Fatal(err)
	}
	if got < major {
		t.Skipf("needs PostgreSQL %d", major)
	}
}

var schemas atomic.Int64

// newSchema makes a schema for one test.
func newSchema(t *testing.T) postgres.Config {
	t.Helper()
	config := postgres.Config{Schema: fmt.Sprintf("test %d", schemas.Add(1))}
	if err := postgres.Migrate(t.Context(), admin, config); err != nil {
		t.Fatal(err)
	}
	return config
}

func open(t *testing.T, pool *pgxpool.Pool, config postgres.Config) *postgres.DB {
	t.Helper()
	db, err := postgres.Open(t.Context(), pool, config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := db.Close(); err != nil {
			t.Errorf("close: %v", err)
		}
	})
	return db
}

// newDB returns a DB with a new schema and a new pool.
func newDB(t *testing.T, set func(*pgxpool.Config)) *postgres.DB {
	t.Helper()
	return open(t, newPool(t, server.ConnString("postgres"), set), newSchema(t))
}

// Records of two kinds do not affect each other (law Isolation).
func TestKinds(t *testing.T) {
	t.Parallel()
	storetest.KindsApart(t, newDB(t, nil).Kind)
}

func TestCopies(t *testing.T) {
	t.Parallel()
	db := newDB(t, nil)
	storetest.Copies(t, db, db.Kind)
}

func TestStore(t *testing.T) {
	t.Parallel()
	enginetest.Records(t, newDB(t, nil).Kind, enginetest.Options{})
}

func TestCancelledCommits(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("makes thousands of commits")
	}
	storetest.Cancelled(t, kinds[0].Of(newDB(t, nil)), 5000)
}
