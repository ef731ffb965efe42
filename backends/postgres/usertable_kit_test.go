package postgres_test

import (
	"context"
	"fmt"
	"hash/crc32"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim"
)

// ensureTable opens a table with the columns key and id, whose name is also its kind. If the table does not exist, it
// creates it with this definition. It panics if it fails, because child processes have no test.
func ensureTable[Row any](db *postgres.DB, name, definition string) durable.Engine {
	ctx := context.Background()
	table := db.In("SCHEMA." + name)

	const create = `SELECT pg_advisory_xact_lock(hashtext('%[1]s')); CREATE TABLE IF NOT EXISTS %[1]s %[2]s`
	assert.Value(db.Pool().Exec(ctx, fmt.Sprintf(create, table, db.In(definition))))

	return assert.Value(postgres.OpenTable[Row](ctx, db, name, postgres.Table{Name: table, Key: "key", ID: "id"}))
}

type tableKitRow struct {
	Note string
	At   time.Time
}

// tableKitRowOf spreads the rows over the years 1970 to 2106.
func tableKitRowOf(id string) tableKitRow {
	return tableKitRow{Note: id, At: time.Unix(int64(crc32.ChecksumIEEE([]byte(id))), 0).UTC()}
}

// tableKit is one run of the kit on a typed table.
type tableKit struct {
	path       commitPath
	definition string
	key        func(n int) string // It may be nil.
}

const (
	tableKitPlain  = `(key text, id text, note text, at timestamptz, PRIMARY KEY (key, id))`
	tableKitByTime = `(key uuid, id text, note text, at timestamptz, PRIMARY KEY (key, id, at)) PARTITION BY RANGE (at);
		CREATE TABLE IF NOT EXISTS SCHEMA.early PARTITION OF SCHEMA.typed FOR VALUES FROM (MINVALUE) TO ('2038-01-01');
		CREATE TABLE IF NOT EXISTS SCHEMA.late PARTITION OF SCHEMA.typed FOR VALUES FROM ('2038-01-01') TO (MAXVALUE)`
)

// tableKits has the runs by the names of their children.
var tableKits = map[string]tableKit{
	"table in two writes":  {path: inTwoWrites, definition: tableKitPlain},
	"table without rounds": {path: withoutRound, definition: tableKitPlain},
	"table in rounds":      {path: inRound, definition: tableKitPlain},
	"table with a cache":   {path: fromCache, definition: tableKitByTime, key: numberedUUID},
}

func numberedUUID(n int) string { return fmt.Sprintf("abcdef00-0000-4000-8000-%012d", n) }

func (k tableKit) store(db *postgres.DB) *outbox.Store[tableKitRow] {
	return storesOf[tableKitRow](ensureTable[tableKitRow](db, "typed", k.definition)).on(k.path)
}

func (k tableKit) kit(open func(*testing.T) *outbox.Store[tableKitRow]) *outboxKit[tableKitRow] {
	kit := sim.ForOutbox(open, k.path.config, tableKitRowOf)
	if k.key != nil {
		kit.Key = k.key
	}
	return kit
}

func (k tableKit) writeForever(db *postgres.DB) error {
	store := k.store(db)
	return k.kit(func(*testing.T) *outbox.Store[tableKitRow] { return store }).WriteForever(store)
}

// The kit kills writers while their server lives on, and servers while their writers do.
func TestTableKit(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("kills servers")
	}

	for name, k := range tableKits {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := schema[*outbox.Store[tableKitRow]]{of: k.store, config: newSchema(t), server: server}

			kit := k.kit(s.open)
			tellOutbox(s, kit)
			kit.Child.Start = s.startsWriter(name)
			kit.Child.Open = func(t *testing.T, dir string) outbox.Table[tableKitRow] { return s.leftByWriter(t, dir) }
			if !k.path.noRound && !k.path.twoWrites { // The others commit as one of these, or as the bundled store does.
				kit.Server.Start = func(t *testing.T) (table outbox.Table[tableKitRow], kill, restart func()) { return s.start(t) }
			}
			kit.Test(t)
		})
	}
}
