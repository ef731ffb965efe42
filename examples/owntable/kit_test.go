package owntable

import (
	"cmp"
	"context"
	"crypto/rand"
	"hash/crc32"
	"os"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim"
)

// testDatabase replaces TEST_DATABASE_URL, for a TestMain that starts its own server.
var testDatabase string

// databaseURL returns the connection string of a database in which the tests may create schemas.
// Call it during a test, because the cache of go test does not notice a variable that was read earlier.
func databaseURL() string { return cmp.Or(testDatabase, os.Getenv("TEST_DATABASE_URL")) }

func TestKit(t *testing.T) { testKit(t, openUnshared) }

func openUnshared(t *testing.T, config *pgxpool.Config) outbox.Table[Line] {
	table := openTable(t, config)
	return outbox.Atomic(table, table.Commit)
}

func testKit(t *testing.T, open func(*testing.T, *pgxpool.Config) outbox.Table[Line]) {
	t.Parallel()
	if databaseURL() == "" {
		t.Skip("needs TEST_DATABASE_URL")
	}

	config := newSchema(t)
	kit := sim.ForOutbox(func(t *testing.T) outbox.Table[Line] { return open(t, config) }, writeConfig, lineOf)
	kit.Histories = 20
	kit.Test(t)
}

// lineOf returns a line whose fields all depend on id.
func lineOf(id string) Line {
	n := int64(crc32.ChecksumIEEE([]byte(id)))
	return Line{At: time.UnixMicro(n).UTC(), Cents: -n, Balance: n + 1}
}

// newSchema creates the tables in a schema that lasts as long as the test, and returns the way to connect to it.
func newSchema(t *testing.T) *pgxpool.Config {
	name := "test_" + rand.Text()
	config := must(pgxpool.ParseConfig(databaseURL()))
	config.ConnConfig.RuntimeParams["search_path"] = name

	admin := must(pgxpool.NewWithConfig(t.Context(), config.Copy()))
	t.Cleanup(admin.Close)

	must(admin.Exec(t.Context(), "CREATE SCHEMA "+name+";"+Schema))
	t.Cleanup(func() { must(admin.Exec(context.Background(), "DROP SCHEMA "+name+" CASCADE")) })
	return config
}

func openTable(t *testing.T, config *pgxpool.Config) *Table {
	table := must(Open(t.Context(), config))
	t.Cleanup(table.Close)
	return table
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
