package postgres_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/fstest"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/servicetest"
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

// wantSchema checks that a DB can be opened, and can write.
func wantSchema(t *testing.T, pool *pgxpool.Pool, config postgres.Config) {
	t.Helper()
	s := kinds[0].Of(open(t, pool, config))
	record, err := s.Commit(t.Context(), "k", storetest.Record{}, storetest.Record{Behind: true})
	if err == nil {
		_, err = s.Project(t.Context(), "k", record)
	}
	if err != nil {
		t.Errorf("schema %s: %v", config.Schema, err)
	}
}

func TestMigrate(t *testing.T) {
	t.Parallel()
	pool := newPool(t, server.ConnString("postgres"), nil)
	config := postgres.Config{Schema: fmt.Sprintf(`many "processes" %d`, schemas.Add(1))}
	if _, err := postgres.Open(t.Context(), pool, config); !errors.Is(err, postgres.ErrSchema) {
		t.Errorf("before: got %v, want ErrSchema", err)
	}
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			if err := postgres.Migrate(t.Context(), pool, config); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	wantSchema(t, pool, config)
	if err := postgres.Migrate(t.Context(), pool, config); err != nil {
		t.Errorf("again: %v", err)
	}
}

// A role that owns a schema can migrate it without the right to create schemas.
func TestMigrateWithoutRights(t *testing.T) {
	t.Parallel()
	config := postgres.Config{Schema: fmt.Sprintf("owned %d %s", schemas.Add(1), strings.Repeat("x", 63))[:63]}
	run(t, admin, fmt.Sprintf("CREATE ROLE %[1]q LOGIN; CREATE SCHEMA %[1]q AUTHORIZATION %[1]q", config.Schema))
	pool := newPool(t, server.ConnString("postgres"), func(c *pgxpool.Config) { c.ConnConfig.User = config.Schema })
	if err := postgres.Migrate(t.Context(), pool, config); err != nil {
		t.Fatal(err)
	}
	wantSchema(t, pool, config)
	if err := postgres.Migrate(t.Context(), pool, postgres.Config{Schema: "another"}); err == nil || !strings.Contains(err.Error(), "permission denied") {
		t.Errorf("another schema: got %v, want it denied", err)
	}
	if _, err := postgres.Open(t.Context(), pool, newSchema(t)); err == nil || !strings.Contains(err.Error(), "permission denied") {
		t.Errorf("open the tables of another role: got %v, want it denied", err)
	}
}

func TestNewerSchema(t *testing.T) {
	t.Parallel()
	pool := newPool(t, server.ConnString("postgres"), nil)
	config := newSchema(t)
	run(t, pool, fmt.Sprintf("UPDATE %q.schema_version SET version = 99", config.Schema))
	_, openErr := postgres.Open(t.Context(), pool, config)
	for _, err := range []error{openErr, postgres.Migrate(t.Context(), pool, config)} {
		if !errors.Is(err, postgres.ErrSchema) || !strings.Contains(err.Error(), "version 99, not 3: a newer release") {
			t.Errorf("got %v, want ErrSchema with both versions", err)
		}
	}
}

// The files of Migrations are applied as another tool would do it.
func TestMigrationsByHand(t *testing.T) {
	t.Parallel()
	pool := newPool(t, server.ConnString("postgres"), nil)
	names, err := fs.Glob(postgres.Migrations, "migrations/*.sql")
	if err != nil || len(names) == 0 {
		t.Fatalf("got %v, %v, want files", names, err)
	}
	schema := fmt.Sprintf("by hand %d", schemas.Add(1))
	statements := fmt.Sprintf("CREATE SCHEMA %[1]q; SET LOCAL search_path TO %[1]q;", schema)
	for _, name := range names {
		file, err := postgres.Migrations.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		statements += string(file)
	}
	run(t, pool, "BEGIN;"+statements+"COMMIT")
	wantSchema(t, pool, postgres.Config{Schema: schema})
}

// Later files are applied once, and all of them or none.
func TestLaterMigrations(t *testing.T) {
	t.Parallel()
	pool := newPool(t, server.ConnString("postgres"), nil)
	config := newSchema(t)
	wantSchema(t, pool, config)
	run(t, pool, fmt.Sprintf("UPDATE %q.schema_version SET version = 1", config.Schema))
	const raise = "UPDATE schema_version SET version = version + 1;"
	files := fstest.MapFS{
		"0001_store.sql": {},
		"0002_extra.sql": {Data: []byte("ALTER TABLE record ADD COLUMN extra text; UPDATE record SET extra = key;" + raise)},
		"0003_fails.sql": {Data: []byte("CREATE TABLE half (x int); INSERT INTO nowhere VALUES (1);" + raise)},
	}
	extra := fmt.Sprintf("SELECT extra FROM %q.record", config.Schema)
	if err := postgres.MigrateFiles(t.Context(), pool, config.Schema, files); err == nil || !strings.Contains(err.Error(), "0003_fails.sql") {
		t.Errorf("got %v, want the file that failed", err)
	}
	if _, err := pool.Exec(t.Context(), extra); err == nil {
		t.Error("half of the migrations stayed")
	}
	delete(files, "0003_fails.sql")
	for range 2 {
		if err := postgres.MigrateFiles(t.Context(), pool, config.Schema, files); err != nil {
			t.Fatal(err)
		}
	}
	var got string
	if err := pool.QueryRow(t.Context(), extra).Scan(&got); got != "k" || err != nil {
		t.Errorf("got %q, %v, want k", got, err)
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
