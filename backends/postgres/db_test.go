package postgres_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/suites/servicetest"
	"github.com/goferry/goferry/internal/testenv/pgserver"
)

func TestConfigIsChecked(t *testing.T) {
	t.Parallel()
	pool := newPool(t, server.ConnString("postgres"), nil)
	tests := []struct {
		config postgres.Config
		want   string
	}{
		{postgres.Config{Durability: -1}, "Config.Durability"},
		{postgres.Config{Durability: 2}, "Config.Durability"},
		{postgres.Config{Writers: -1}, "Config.Writers"},
		{postgres.Config{MaxGroup: -1}, "Config.MaxGroup"},
		{postgres.Config{MaxViewConns: -1}, "Config.MaxViewConns"},
		{postgres.Config{LockTimeout: -1}, "Config.LockTimeout"},
		{postgres.Config{IdleTxTimeout: 1 << 62}, "Config.IdleTxTimeout"},
		{postgres.Config{LegacyKind: "a b"}, "Config.LegacyKind"},
		{postgres.Config{Schema: "a'b"}, "Config.Schema"},
		{postgres.Config{Schema: "a\x00b"}, "Config.Schema"},
		{postgres.Config{Schema: strings.Repeat("é", 32)}, "Config.Schema"},
	}
	for _, tt := range tests {
		db, err := postgres.Open(t.Context(), pool, tt.config)
		migrateErr := postgres.Migrate(t.Context(), pool, tt.config)
		for _, err := range []error{err, migrateErr} {
			if db != nil || err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("%+v: got %v, want an error with %q", tt.config, err, tt.want)
			}
		}
	}
}

func TestNilArgumentsPanic(t *testing.T) {
	t.Parallel()
	tests := []struct {
		want string
		make func()
	}{
		{"postgres: Open: pool is nil", func() { postgres.Open(t.Context(), nil, postgres.Config{}) }},
	}
	for _, tt := range tests {
		t.Run(tt.want, func(t *testing.T) {
			defer func() {
				if got := recover(); got != tt.want {
					t.Errorf("got panic %v, want %v", got, tt.want)
				}
			}()
			tt.make()
		})
	}
}

func run(t *testing.T, pool *pgxpool.Pool, statements string) {
	t.Helper()
	conn, err := pool.Acquire(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Release()
	if _, err := conn.Conn().PgConn().Exec(t.Context(), statements).ReadAll(); err != nil {
		t.Fatal(err)
	}
}

func TestUnsafeServerIsRefused(t *testing.T) {
	t.Parallel()
	config := newSchema(t)
	off := newPool(t, server.ConnString("postgres"), func(c *pgxpool.Config) {
		c.ConnConfig.RuntimeParams["synchronous_commit"] = "off"
	})
	if _, err := postgres.Open(t.Context(), off, config); !errors.Is(err, postgres.ErrUnsafe) || !strings.Contains(err.Error(), "synchronous_commit") {
		t.Errorf("got %v, want ErrUnsafe for synchronous_commit", err)
	}
	config.Durability = postgres.Relaxed
	wantSchema(t, off, config)
	local := newPool(t, server.ConnString("postgres"), func(c *pgxpool.Config) {
		c.ConnConfig.RuntimeParams["synchronous_commit"] = "local"
	})
	wantSchema(t, local, newSchema(t))

	lying, err := pgserver.Start("fsync = off")
	if err != nil {
		t.Fatal(err)
	}
	defer lying.Close()
	pool := newPool(t, lying.ConnString("postgres"), nil)
	defer pool.Close()
	if err := postgres.Migrate(t.Context(), pool, postgres.Config{}); err != nil {
		t.Fatal(err)
	}
	if _, err := postgres.Open(t.Context(), pool, postgres.Config{}); !errors.Is(err, postgres.ErrUnsafe) || !strings.Contains(err.Error(), "fsync") {
		t.Errorf("got %v, want ErrUnsafe for fsync", err)
	}
	wantSchema(t, pool, postgres.Config{Durability: postgres.Relaxed, Schema: "goferry"})
	servicetest.RetentionRemoves(t, open(t, pool, postgres.Config{Durability: postgres.Relaxed}), "counter")
}

func TestClosed(t *testing.T) {
	t.Parallel()
	db := newDB(t, nil)
	for range 2 {
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	}
	for _, call := range storetest.Calls {
		err := call.Do(db.Engine("test"), storetest.Args{Context: t.Context(), Key: "k", Text: "1", View: "v"})
		if !errors.Is(err, backends.ErrRefused) || !errors.Is(err, postgres.ErrClosed) {
			t.Errorf("%s: got %v, want ErrClosed", call.Name, err)
		}
	}
}

// A write waits for a lock when the DB is closed. Close waits for the write.
func TestCloseWaits(t *testing.T) {
	t.Parallel()
	pool := newPool(t, server.ConnString("postgres"), nil)
	config := newSchema(t)
	db := open(t, pool, config)
	s := kinds[0].Of(db)
	record, err := s.Commit(t.Context(), "k", storetest.Record{}, storetest.Record{})
	if err != nil {
		t.Fatal(err)
	}
	held := lock(t, pool, config, "k")
	var closing sync.WaitGroup
	closing.Go(func() {
		if _, err := s.Commit(t.Context(), "k", record, record); err != nil {
			t.Errorf("the write under way: %v", err)
		}
	})
	awaitLockWait(t, pool, config)
	var unlocked atomic.Bool
	closing.Go(func() {
		storetest.Until(t, "Close", func() bool {
			_, err := s.Read(t.Context(), "k")
			return errors.Is(err, postgres.ErrClosed)
		})
		unlocked.Store(true)
		if err := held.Rollback(t.Context()); err != nil {
			t.Error(err)
		}
	})
	if err := db.Close(); err != nil || !unlocked.Load() {
		t.Errorf("got %v, and that Close waits: %v", err, unlocked.Load())
	}
	closing.Wait()
}

// lock locks the record of key in another transaction.
func lock(t *testing.T, pool *pgxpool.Pool, config postgres.Config, key string) pgx.Tx {
	t.Helper()
	tx, err := pool.Begin(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { tx.Rollback(context.Background()) })
	if _, err := tx.Exec(t.Context(), fmt.Sprintf("SELECT FROM %q.record WHERE key = $1 FOR UPDATE", config.Schema), key); err != nil {
		t.Fatal(err)
	}
	return tx
}

// awaitLockWait waits until a statement of the schema waits for a lock, and returns the process ID
// of its session.
func awaitLockWait(t *testing.T, pool *pgxpool.Pool, config postgres.Config) (pid int) {
	t.Helper()
	storetest.Until(t, "a wait for a lock", func() bool {
		pid = lockWait(t, pool, config)
		return pid > 0
	})
	return pid
}

// lockWait returns the session of a statement of the schema that waits for a lock, 0 if there is
// none.
func lockWait(t *testing.T, pool *pgxpool.Pool, config postgres.Config) (pid int) {
	t.Helper()
	err := pool.QueryRow(t.Context(), `SELECT coalesce(max(pid), 0) FROM pg_stat_activity
		WHERE wait_event_type = 'Lock' AND query LIKE '%"' || $1 || '".%'`, config.Schema).Scan(&pid)
	if err != nil {
		t.Fatal(err)
	}
	return pid
}
