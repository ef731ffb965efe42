package existing

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	"golang.org/x/sync/errgroup"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/pgserver"
)

func exec(t *testing.T, app *sql.DB, statements string) {
	t.Helper()
	_, err := app.ExecContext(t.Context(), statements)
	assert.Must(t, err)
}

func wantRow(t *testing.T, app *sql.DB, query, want string) {
	t.Helper()
	var got string
	if err := app.QueryRowContext(t.Context(), query).Scan(&got); got != want || err != nil {
		t.Errorf("%s: got %s, %v, want %s", query, got, err, want)
	}
}

func serve[S, C, E any](t *testing.T, db goferry.DB, d goferry.Definition[S, C, E]) *goferry.Service[S, C, E] {
	t.Helper()
	s, err := goferry.Open(t.Context(), db, d)
	assert.Must(t, err)
	t.Cleanup(func() { assert.Must(t, s.Close(context.Background())) })
	return s
}

// The application keeps writing other columns while balances are imported, changed and imported again.
func TestImportIntoASharedFile(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	app, db, err := openFile(ctx, filepath.Join(t.TempDir(), "app.db"))
	assert.Must(t, err)
	t.Cleanup(func() { assert.Must(t, errors.Join(db.Close(), app.Close())) })
	exec(t, app, `CREATE TABLE account (name TEXT PRIMARY KEY, balance INTEGER, logins INTEGER);
		WITH n (i) AS (SELECT 1 UNION SELECT i + 1 FROM n WHERE i < 100) INSERT INTO account SELECT i, i, 0 FROM n;
		CREATE TABLE opening_balance AS SELECT name, balance FROM account`)
	d := wallet()
	d.Views = append(d.Views, goferry.TxView("balances", writeBalance))
	wallets := serve(t, db, d)
	var all errgroup.Group
	all.Go(func() error {
		err := importBalances(ctx, app, wallets)
		_, posted := wallets.Submit(ctx, "7", "deposit", 1000)
		return errors.Join(err, posted, importBalances(ctx, app, wallets), wallets.WaitIdle(ctx))
	})
	for range 20 {
		exec(t, app, "UPDATE account SET logins = logins + 1")
	}
	assert.Must(t, all.Wait())
	wantRow(t, app, "SELECT sum(balance) || ' ' || max(balance) || ' ' || sum(logins) FROM account", "6050 1007 2000")
}

// layout describes the columns and indexes of a schema.
const layout = `SELECT string_agg(concat_ws(' ', relname, reloptions, attname, atttypid), ',' ORDER BY relname, attname)
	FROM pg_class c JOIN pg_attribute ON attrelid = c.oid WHERE relnamespace = '%s'::regnamespace`

// Each tool gives the tables of Migrate, from nothing, from an old release, and after Migrate itself.
func TestMigrationTools(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	server, err := pgserver.Start()
	assert.Must(t, err)
	defer server.Close()
	pool, err := pgxpool.New(ctx, server.ConnString("postgres"))
	assert.Must(t, err)
	defer pool.Close()
	app := stdlib.OpenDB(*pool.Config().ConnConfig)
	defer app.Close()
	var want string
	assert.Must(t, errors.Join(postgres.Migrate(ctx, pool, postgres.Config{Schema: "model"}), app.QueryRow(fmt.Sprintf(layout, "model")).Scan(&want)))
	dump, err := os.ReadFile("../../../backends/postgres/testdata/releases/38d6b10/dump.sql")
	assert.Must(t, err)

	url := "pgx5://postgres@/postgres?host=" + filepath.Dir(server.Socket())
	for name, tool := range map[string]func(postgres.Config) error{
		"goose":          func(config postgres.Config) error { return migrateWithGoose(ctx, app, config) },
		"golang-migrate": func(config postgres.Config) error { return migrateWithGolangMigrate(url, config) },
	} {
		t.Log(name)
		if tool(postgres.Config{Schema: "a$goferry$"}) == nil {
			t.Error("a schema that ends the quotation was accepted")
		}
		exec(t, app, "BEGIN; "+string(dump)+"; RESET ALL; COMMIT")
		for _, config := range []postgres.Config{{Schema: "New One"}, {Schema: "goferry", LegacyKind: "old"}, {Schema: "model"}} {
			assert.Must(t, errors.Join(tool(config), tool(config)))
			wantRow(t, app, fmt.Sprintf(layout, `"`+config.Schema+`"`), want)
			db, err := postgres.Open(ctx, pool, config)
			assert.Must(t, err)
			assert.Must(t, errors.Join(db.Close(), postgres.Migrate(ctx, pool, config)))
			exec(t, app, "DROP TABLE public.goferry_migrations")
		}
		wantRow(t, app, "SELECT string_agg(DISTINCT kind, ',') FROM goferry.record", "old")
		exec(t, app, `DROP SCHEMA "New One", goferry CASCADE`)
	}
}
