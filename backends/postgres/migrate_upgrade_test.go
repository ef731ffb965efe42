package postgres_test

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
)

func TestMigrationsAreUnchanged(t *testing.T) {
	t.Parallel()
	want := map[string]string{
		"migrations/0001_store.sql":  "c429c2f3a0e6824c88796f0dd7c863efe80b5d3cfcebcb2ac2b7c3d273d6f117",
		"migrations/0002_kinds.sql":  "a0698d6321fad15cf96825528c880f95b67026b0724d8d05d02bd9f0dd2cfc2c",
		"migrations/0003_stalls.sql": "5b1185b01aea3e68c15d1b544f8f80fb421f79a1e75c6f8f8c253ac33b1a41df",
	}
	got := map[string]string{}
	for _, name := range assert.Value(fs.Glob(postgres.Migrations, "migrations/*")) {
		got[name] = fmt.Sprintf("%x", sha256.Sum256(assert.Value(postgres.Migrations.ReadFile(name))))
	}
	if !maps.Equal(got, want) {
		t.Errorf("got %v, want %v: never edit a released migration; add a new one, and list it here", got, want)
	}
}

// printed returns the values as one text, separated by spaces.
func printed(values ...any) string {
	return strings.TrimSuffix(fmt.Sprintln(values...), "\n")
}

// texts returns the only column of a query.
func texts(t *testing.T, sql string, args ...any) []string {
	t.Helper()
	rows, _ := admin.Query(t.Context(), sql, args...)
	all, err := pgx.CollectRows(rows, pgx.RowTo[string])
	assert.Must(t, err)
	return all
}

// restored loads what a release has written into a new schema.
func restored(t *testing.T, release string) postgres.Config {
	t.Helper()
	schema := fmt.Sprint("release_", schemas.Add(1))
	run(t, admin, strings.ReplaceAll(dumpOf(release), "goferry", schema))
	return postgres.Config{Schema: schema}
}

func dumpOf(release string) string {
	return string(assert.Value(os.ReadFile("testdata/releases/" + release + "/dump.sql")))
}

// layout describes the tables, indexes and sequences of a schema, ignoring the order of columns.
func layout(t *testing.T, config postgres.Config) string {
	t.Helper()
	return strings.Join(texts(t, `
		SELECT concat_ws(' ', relname, reloptions, relreplident, replace(pg_get_indexdef(c.oid), quote_ident(nspname), ''),
			attname, atttypid, attnotnull, attcollation, attstorage, attidentity, pg_get_expr(adbin, adrelid))
		FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace JOIN pg_attribute ON attrelid = c.oid AND attnum > 0
		LEFT JOIN pg_attrdef ON adrelid = c.oid AND adnum = attnum WHERE nspname = $1 ORDER BY 1`, config.Schema), "\n")
}

func TestUpgrade(t *testing.T) {
	t.Parallel()
	fresh := layout(t, newSchema(t))
	for _, tt := range []struct {
		release, kind string
		lastFence     backends.Fence // That of a deleted key.
	}{{"38d6b10", "", 9}, {"38d6b10", "accounts", 9}, {"b655c3e", "", 26}} {
		t.Run(tt.release+" "+tt.kind, func(t *testing.T) {
			config := restored(t, tt.release)
			config.LegacyKind = tt.kind
			run(t, admin, fmt.Sprintf("CREATE PUBLICATION %[1]s FOR TABLE %[1]s.schema_version, %[1]s.record, %[1]s.view_row", config.Schema))
			if _, err := postgres.Open(t.Context(), admin, config); !errors.Is(err, postgres.ErrSchema) || !strings.Contains(err.Error(), "call Migrate") {
				t.Errorf("got %v, want ErrSchema with the remedy", err)
			}
			assert.Must(t, postgres.Migrate(t.Context(), admin, config))
			assert.Equal(t, layout(t, config), fresh)
			db := open(t, admin, config)
			assert.Equal(t, assert.Value(db.Kinds(t.Context()))[0], cmp.Or(tt.kind, "default"))
			wantReleasedRecords(t, db, cmp.Or(tt.kind, "default"), tt.lastFence)
			if tt.release == "b655c3e" {
				wantReleasedLogs(t, db)
			}
			_, err := newLogs(db).Commit(t.Context(), "k", emptyLog, appended(emptyLog))
			assert.Must(t, err)
		})
	}
}

func TestUpgradeKeepsOperatorsFillFactor(t *testing.T) {
	t.Parallel()
	config := restored(t, "b655c3e")
	run(t, admin, "ALTER TABLE "+config.Schema+".log SET (fillfactor = 50)")
	assert.Must(t, postgres.Migrate(t.Context(), admin, config))
	assert.Equal(t, fmt.Sprint(texts(t, `SELECT relname || ' ' || option_value FROM pg_class, pg_options_to_table(reloptions)
		WHERE relnamespace = $1::text::regnamespace AND option_name = 'fillfactor' ORDER BY 1`, config.Schema)), "[log 50 mark 85]")
}

var emptyLog backends.Log[int, string, string]

func wantReleasedRecords(t *testing.T, db *postgres.DB, kind string, lastFence backends.Fence) {
	t.Helper()
	ctx := t.Context()
	views := durable.New[string](db.Kind(kind), slices.Max[[]int])
	rows := durable.NewRows[string](db.Kind(kind), func(body []int) iter.Seq2[int, int] {
		byID := map[int]int{}
		for _, n := range body {
			byID[n] = n
		}
		return maps.All(byID)
	}, func(n int) int { return n })
	assert.Equal(t, printed(assert.Value(listed(views.Keys(ctx))), assert.Value(listed(views.PendingKeys(ctx)))), "[pending é projected rows] [pending é rows]")
	for key, want := range map[string]string{
		"projected": "[1 2] 2 false 2 []",
		"pending é": "[3 4] 5 true 3 []",
		"rows":      "[7 5 6] 8 true 0 [7 5]",
		"deleted":   "[] 0 false 0 []",
	} {
		record := assert.Value(views.Read(ctx, key))
		view, _, err := views.View(ctx, key)
		assert.Must(t, err)
		assert.Equal(t, printed(record.Body, db.Stored(record.Fence), record.Behind, view, assert.Value(rows.Rows(ctx, key))), want)
		if next, err := views.Commit(ctx, key, record, record); err != nil || db.Stored(next.Fence) <= lastFence {
			t.Errorf("%s: got fence %d, %v, want one above %d", key, db.Stored(next.Fence), err, lastFence)
		}
	}
	assert.Value(rows.ProjectRows(ctx, "rows", assert.Value(rows.Read(ctx, "rows"))))
	assert.Equal(t, fmt.Sprint(assert.Value(rows.Rows(ctx, "rows"))), "[7 5 6]")
}

func wantReleasedLogs(t *testing.T, db *postgres.DB) {
	t.Helper()
	ctx := t.Context()
	record := assert.Value(db.Kind("other").Read(ctx, "parked"))
	assert.Equal(t, printed(string(record.Body), record.Parked, record.Refused().Cause), "[9] true rejected")
	store := durable.NewLog[string, int, string, string](db.Kind("other"))
	lag := assert.Value(store.Lag(ctx, "v"))
	assert.Equal(t, printed(assert.Value(listed(store.Behind(ctx, "v"))), lag.Pending, lag.Entries, lag.Parked), "[pending skipped] 2 3 1")
	for key, want := range map[string]string{
		"pending": "12 3 true aA bB cC v 1",
		"skipped": "15 3 true aA bB cC v 3 1 2001 2 rejected false",
		"parked":  "18 3 true aA bB cC v 3 2 2001 2 rejected true",
		"trimmed": "21 3 true cC v 3",
		"deleted": "0 0 false",
	} {
		log := assert.Value(store.ReadFor(ctx, key, []string{"a"}))
		_, found := log.Find("a")
		got := []any{db.Stored(log.Fence), log.State, found}
		for at, err := range store.Entries(ctx, key, 0, log.Len) {
			assert.Must(t, err)
			got = append(got, at.ID+at.Entry)
		}
		for _, mark := range log.Marks {
			got = append(got, mark.View+mark.Stall, mark.Shown)
		}
		for _, left := range assert.Value(store.Left(ctx, key, "v")) {
			got = append(got, left.Pos, left.Since.Year(), left.Tries, left.Cause, left.Parked)
		}
		assert.Equal(t, printed(got...), want)
		assert.Value(store.Commit(ctx, key, log, appended(log)))
	}

	// An entry is unparked although its key now has a newer one.
	assert.Must(t, store.Unpark(ctx, "parked", "v"))
	assert.Equal(t, assert.Value(store.Left(ctx, "parked", "v"))[0].Parked, false)
}

// childMigrate migrates a schema. Its arguments are the connection string and the schema.
func childMigrate(ctx context.Context, args []string) error {
	return postgres.Migrate(ctx, assert.Value(pgxpool.New(ctx, args[0])), postgres.Config{Schema: args[1]})
}

// inOpenTx runs a statement in a transaction that stays open, and returns a function that ends it.
func inOpenTx(t *testing.T, sql string) (rollback func()) {
	t.Helper()
	tx := assert.Value(newPool(t, server.ConnString("postgres"), nil).Begin(t.Context()))
	rollback = func() { tx.Rollback(context.Background()) }
	t.Cleanup(rollback)
	assert.Value(tx.Exec(t.Context(), sql))
	return rollback
}

// awaitWaiter returns when a session waits to lock a table.
func awaitWaiter(t *testing.T, table string) {
	t.Helper()
	storetest.Until(t, "a wait for "+table, func() bool {
		return len(texts(t, "SELECT mode FROM pg_locks WHERE relation = $1::text::regclass AND NOT granted", table)) > 0
	})
}

// A process is killed when it has converted one table and waits for the next. Then two start at once.
func TestKilledMigration(t *testing.T) {
	t.Parallel()
	config := restored(t, "38d6b10")
	before := layout(t, config)
	unlock := inOpenTx(t, "SELECT FROM "+config.Schema+".view_row")
	args := []string{server.ConnString("postgres") + " application_name=" + config.Schema, config.Schema}
	killed := child(t, "migrate", args...)
	assert.Must(t, killed.Start())
	awaitWaiter(t, config.Schema+".view_row")
	assert.Must(t, killed.Process.Kill())
	killed.Wait()
	unlock()
	awaitSessionsEnd(t, admin, config.Schema)
	assert.Equal(t, layout(t, config), before)

	first, second := child(t, "migrate", args...), child(t, "migrate", args...)
	assert.Must(t, errors.Join(first.Start(), second.Start(), first.Wait(), second.Wait()))
	wantReleasedRecords(t, open(t, admin, config), "default", 9)
}

// The server reports an old version, through a function that hides the built-in one.
func TestOldServerIsRefused(t *testing.T) {
	t.Parallel()
	config := newSchema(t)
	run(t, admin, fmt.Sprintf(`CREATE FUNCTION %q.current_setting(text) RETURNS text LANGUAGE sql AS $$ SELECT '110022' $$`, config.Schema))
	pool := newPool(t, server.ConnString("postgres"), func(c *pgxpool.Config) {
		c.ConnConfig.RuntimeParams["search_path"] = fmt.Sprintf("%q, pg_catalog", config.Schema)
	})
	_, err := postgres.Open(t.Context(), pool, config)
	for _, err := range []error{err, postgres.Migrate(t.Context(), pool, config)} {
		if !strings.Contains(fmt.Sprint(err), "PostgreSQL 11, and 12 or later") {
			t.Errorf("got %v, want both versions", err)
		}
	}
}
