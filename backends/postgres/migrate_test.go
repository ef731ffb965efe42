package postgres_test

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"sync"
	"testing"
	"testing/fstest"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
)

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

// The server stops the timer of a running transaction when the setting becomes zero.
func TestMigrateLiftsTheTransactionTimeout(t *testing.T) {
	t.Parallel()
	skipBeforeVersion(t, 17)
	pool := newPool(t, server.ConnString("postgres")+" pool_max_conns=1 transaction_timeout=1h", nil)
	config := newSchema(t)

	files := fstest.MapFS{"1.sql": {}, "2.sql": {}, "3.sql": {}}
	files["4.sql"] = &fstest.MapFile{Data: []byte("CREATE TABLE seen AS SELECT current_setting('transaction_timeout') AS setting")}
	assert.Must(t, postgres.MigrateFiles(t.Context(), pool, config.Schema, files))

	var during, afterwards string
	both := fmt.Sprintf("SELECT setting, current_setting('transaction_timeout') FROM %q.seen", config.Schema)
	assert.Must(t, pool.QueryRow(t.Context(), both).Scan(&during, &afterwards))
	assert.Equal(t, during, "0")
	assert.Equal(t, afterwards, "1h")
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

func TestForeignSchemaVersion(t *testing.T) {
	t.Parallel()
	const foreign = "CREATE SCHEMA SCHEMA_; CREATE TABLE SCHEMA_.schema_version AS SELECT "
	for setup, want := range map[string]string{
		foreign + "3 AS version":             "lacks record, view_row, fence, view_row_seq",
		foreign + "99 AS version":            "another program",
		foreign + "'1.2'::text AS version":   "another program",
		"DROP TABLE SCHEMA_.entry":           "lacks entry",
		"DELETE FROM SCHEMA_.schema_version": "holds no version",
	} {
		config := postgres.Config{Schema: fmt.Sprint("foreign ", schemas.Add(1))}
		if !strings.HasPrefix(setup, foreign) {
			config = newSchema(t)
		}
		run(t, admin, strings.ReplaceAll(setup, "SCHEMA_", fmt.Sprintf("%q", config.Schema)))
		_, err := postgres.Open(t.Context(), admin, config)
		for _, err := range []error{err, postgres.Migrate(t.Context(), admin, config), postgres.RepairSequences(t.Context(), admin, config)} {
			if !errors.Is(err, postgres.ErrSchema) || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: got %v, want ErrSchema with %q", setup, err, want)
			}
		}
	}
}
