package postgres_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
)

// database is a migrated database for one test, with the default schema.
type database struct {
	t       *testing.T
	address string
	pool    *pgxpool.Pool
	dir     string // Where the programs of PostgreSQL run.
}

func newDatabase(t *testing.T, encoding string) database {
	t.Helper()

	name := fmt.Sprint("database", schemas.Add(1))
	run(t, admin, fmt.Sprintf("CREATE DATABASE %s ENCODING '%s' TEMPLATE template0", name, encoding))

	d := database{t: t, address: server.ConnString(name), dir: t.TempDir()}
	d.pool = newPool(t, d.address+" client_encoding=UTF8", nil)
	assert.Must(t, postgres.Migrate(t.Context(), d.pool, postgres.Config{}))

	return d
}

// shell runs a command line with the programs of the server's version.
func (d database) shell(line string) error {
	cmd := exec.CommandContext(d.t.Context(), "sh", "-c", line)
	cmd.Dir = d.dir
	cmd.Env = append(os.Environ(), "DATABASE_URL="+d.address, "URL_TO_OVERWRITE="+d.address, "PATH="+server.Programs()+":"+os.Getenv("PATH"))

	if output, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", line, err, output)
	}

	return nil
}

// installView runs a version of events.sql with the options in docs/service/sql.md.
func (d database) installView(file string) error {
	assert.Must(d.t, os.WriteFile(filepath.Join(d.dir, "events.sql"), assert.Value(os.ReadFile(file)), 0o600))

	return d.shell(`psql "$DATABASE_URL" --single-transaction -v ON_ERROR_STOP=1 -f events.sql`)
}

// value returns the only value of a query, as text.
func (d database) value(query string) string {
	d.t.Helper()

	var value string
	assert.Must(d.t, d.pool.QueryRow(d.t.Context(), query, pgx.QueryExecModeExec).Scan(&value))

	return value
}

// commitEvent stores a log of the service "notes" with one event, whose data is the given JSON.
func (d database) commitEvent(key, data string) {
	d.t.Helper()

	db := open(d.t, d.pool, postgres.Config{})
	entry := durable.StoredEntry{ID: "1", Body: []byte(`{"time":1,"events":[{"data":` + data + `}]}`)}

	_, _, err := db.Kind("notes").CommitLog(d.t.Context(), key, 0, []byte(`{"version":0,"state":0}`), []durable.StoredEntry{entry})
	assert.Must(d.t, err)
	assert.Must(d.t, db.Close())
}

// fromManual returns the first line of docs/restoring.md that runs program.
func fromManual(t *testing.T, program string) string {
	t.Helper()

	line := regexp.MustCompile(`(?m)^` + program + ` .*$`).Find(assert.Value(os.ReadFile("../../docs/restoring.md")))
	if line == nil {
		t.Fatalf("the manual does not run %s", program)
	}

	return string(line)
}

// backedUp returns a database whose dump has the key "kept", and lacks the later key "lost".
func backedUp(t *testing.T) database {
	t.Helper()

	d := newDatabase(t, "UTF8")
	d.commitEvent("kept", "1")
	assert.Must(t, d.shell(fromManual(t, "pg_dump")))
	d.commitEvent("lost", "2")

	return d
}

const (
	releasedView = "testdata/releases/9764680b/events.sql"

	// restoreInPlace begins the manual's command that restores only goferry's schema.
	restoreInPlace = "pg_restore --schema=goferry"

	// carelessRestore goes on after an error.
	carelessRestore = `pg_restore --clean --dbname="$DATABASE_URL" goferry.dump`

	keysOfEntries = "SELECT string_agg(key, ' ' ORDER BY key) FROM goferry.log JOIN goferry.entry ON entry.log = log.id"
	keysOfEvents  = "SELECT string_agg(key, ' ' ORDER BY key) FROM goferry_events"
)

// The view of release 0.8 keeps the tables from being dropped, and the dump is loaded on top of their rows.
func TestUniqueIndexes_AFailedRestoreIsRefused(t *testing.T) {
	t.Parallel()

	d := backedUp(t)
	assert.Must(t, d.installView(releasedView))
	assert.Equal(t, d.shell(carelessRestore) != nil, true)
	assert.Equal(t, d.value(keysOfEntries), "kept kept kept kept lost")

	for range 2 { // Repairing the sequences does not hide the damage.
		_, err := postgres.Open(t.Context(), d.pool, postgres.Config{})
		wantMissingIndexes(t, err, "log (id), log (kind, key), entry (log, pos), entry (log, id)")

		assert.Must(t, postgres.RepairSequences(t.Context(), d.pool, postgres.Config{}))
	}

	// The remedy works on the damaged schema.
	assert.Must(t, d.installView("events.sql"))
	assert.Must(t, d.shell(fromManual(t, restoreInPlace)))

	d.commitEvent("new", "3")
	assert.Equal(t, d.value(keysOfEvents), "kept new")
}

func TestUniqueIndexes_TheManualsRestoreIsAtomic(t *testing.T) {
	t.Parallel()

	d := backedUp(t)

	obstacles := []struct{ create, drop string }{
		{"CREATE VIEW mine AS SELECT pos FROM goferry.entry", "DROP VIEW mine"},
		{"CREATE TABLE mine (log bigint REFERENCES goferry.log)", "DROP TABLE mine"},
	}

	for _, obstacle := range obstacles {
		run(t, d.pool, obstacle.create)

		if err := d.shell(fromManual(t, restoreInPlace)); err == nil || !strings.Contains(err.Error(), "mine depends on") {
			t.Errorf("got %v, want an error that names the obstacle", err)
		}

		open(t, d.pool, postgres.Config{})
		assert.Equal(t, d.value(keysOfEntries), "kept lost")

		run(t, d.pool, obstacle.drop)
	}
}

// The dump is older than the view, and the application has a view of its own on top of that.
func TestAHarmlessSQLView_BlocksNoRestoreOrMigration(t *testing.T) {
	t.Parallel()

	d := backedUp(t)
	assert.Must(t, d.installView("events.sql"))
	run(t, d.pool, "CREATE VIEW report AS SELECT key FROM goferry_events")

	assert.Must(t, d.shell(carelessRestore))
	run(t, d.pool, `ALTER TABLE goferry.entry ALTER pos TYPE bigint; ALTER TABLE goferry.log ALTER key TYPE text COLLATE "C"`)

	d.commitEvent("new", "3")
	assert.Equal(t, d.value("SELECT string_agg(key, ' ' ORDER BY key) FROM report"), "kept new")
}

// newOwnedDatabase returns an empty database to which its owner is connected. An administrator has installed an
// extension there, which the owner could not.
func newOwnedDatabase(t *testing.T, owner string) database {
	t.Helper()

	name := fmt.Sprint("database", schemas.Add(1))
	run(t, admin, fmt.Sprintf("CREATE DATABASE %s OWNER %s TEMPLATE template0", name, owner))
	run(t, newPool(t, server.ConnString(name), nil), "CREATE EXTENSION pg_prewarm")

	address := server.ConnString(name) + " user=" + owner
	return database{t: t, address: address, pool: newPool(t, address, nil), dir: t.TempDir()}
}

// deploy runs a build with a transactional view for each of tables, and submits the IDs below requests.
func (d database) deploy(requests int, tables ...string) {
	d.t.Helper()
	ctx := d.t.Context()

	var views []goferry.View[int]
	for _, table := range tables {
		run(d.t, d.pool, "CREATE TABLE IF NOT EXISTS "+table+" (n serial, id text)")
		views = append(views, goferry.TxView(table, func(_ context.Context, b *postgres.Batch, entries []goferry.Entry[int]) error {
			for _, entry := range entries {
				b.Queue("INSERT INTO "+table+" (id) VALUES ($1)", entry.ID)
			}
			return nil
		}))
	}

	assert.Must(d.t, postgres.Migrate(ctx, d.pool, postgres.Config{}))
	service := openCounter(d.t, open(d.t, d.pool, postgres.Config{}), views...)
	for _, id := range numbered(requests) {
		assert.Value(service.Submit(ctx, "k", id, 1))
	}

	assert.Must(d.t, service.WaitIdle(ctx))
	assert.Must(d.t, service.Close(ctx))
}

// With --clean in the original database, the newer view would get each entry twice, and both the partitioned table and
// the extension would make the command fail.
func TestTheManualsRestoreKeepsViewsExact(t *testing.T) {
	t.Parallel()

	owner := fmt.Sprint("owner", schemas.Add(1))
	run(t, admin, "CREATE ROLE "+owner+" LOGIN")

	original := newOwnedDatabase(t, owner)
	run(t, original.pool, `CREATE TABLE mine (n int PRIMARY KEY) PARTITION BY RANGE (n);
		CREATE TABLE others PARTITION OF mine DEFAULT;
		INSERT INTO mine VALUES (7)`)
	original.deploy(2, "older")
	assert.Must(t, original.installView("events.sql"))
	assert.Must(t, original.shell(fromManual(t, "pg_dump")))
	original.deploy(3, "older", "newer")

	restored := newOwnedDatabase(t, owner)
	assert.Must(t, original.shell(fmt.Sprintf("EMPTY_DATABASE_URL=%q; %s", restored.address, fromManual(t, "pg_restore"))))
	assert.Equal(t, restored.value(keysOfEvents), "k k")
	assert.Equal(t, restored.value("SELECT n::text FROM mine"), "7")

	restored.deploy(4, "older", "newer")
	for _, table := range []string{"older", "newer"} {
		assert.Equal(t, restored.value("SELECT string_agg(id, ' ' ORDER BY n) FROM "+table), "0 1 2 3")
	}

	// The restore in place is not hindered by the application's objects, and leaves them alone.
	run(t, original.pool, "UPDATE mine SET n = 8")
	assert.Must(t, original.shell(fromManual(t, restoreInPlace)))
	assert.Equal(t, original.value(keysOfEvents), "k k")
	assert.Equal(t, original.value("SELECT n::text FROM mine"), "8")
}
