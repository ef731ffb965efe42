package postgres_test

import (
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
)

const allStates = "SELECT string_agg(key || '=' || coalesce(state::text, 'NULL'), ' ' ORDER BY key) FROM public.goferry_states"

// commitState stores the record of an outbox, whose state is the given JSON.
func (d database) commitState(key, state string) {
	d.t.Helper()

	db := open(d.t, d.pool, postgres.Config{})
	record := durable.StoredRecord{Body: []byte(`{"version":1,"state":` + state + "}")}

	assert.Value(db.Kind("notes").Commit(d.t.Context(), key, 0, record))
	assert.Must(d.t, db.Close())
}

func TestStatesView(t *testing.T) {
	t.Parallel()

	d, db := withRowsView(t, "UTF8")
	outboxtest.StatesView{Kind: db.Kind, Query: d.value}.Test(t)
}

// The record in which OpenTable claims the kind must not appear.
func TestStatesViewOfATypedTable(t *testing.T) {
	t.Parallel()

	d, _ := withRowsView(t, "UTF8")
	table := outbox.OnEngine[Movement](d.openInventory())

	assert.Value(inventory.Provide(table).Call(t.Context(), "bolt", []StockChange{{ID: "a", Quantity: 3}}))
	assert.Equal(t, d.value(allStates), `bolt={"OnHand":3}`)
}

func TestStatesViewUsesTheIndex(t *testing.T) {
	t.Parallel()

	d, _ := withRowsView(t, "UTF8")
	run(t, d.pool, `INSERT INTO goferry.record (kind, key, fence, behind, body)
		SELECT 'notes', n, n, false, '{}' FROM generate_series(1, 10000) AS n; ANALYZE goferry.record`)

	plan := d.value("EXPLAIN (FORMAT YAML) SELECT * FROM goferry_states WHERE kind = 'notes' AND key = '7'")
	assert.Matches(t, plan, "record_pkey", "Index Cond: .*kind.*key")
}

// The reader has the grants of the manual, and a search_path without the view's schema.
func TestAHarmlessSQLView_StatesViewKeepsItsReaders(t *testing.T) {
	t.Parallel()

	d, _ := withRowsView(t, "UTF8")
	d.commitState("k", "1")

	role := fmt.Sprint("states_reader", schemas.Add(1))
	run(t, d.pool, fmt.Sprintf(`CREATE ROLE %[1]s;
		GRANT USAGE ON SCHEMA goferry TO %[1]s; GRANT SELECT ON goferry_states, goferry.record TO %[1]s`, role))
	run(t, d.pool, rowsView)

	d.pool = newPool(t, d.address, func(c *pgxpool.Config) {
		c.ConnConfig.RuntimeParams["role"] = role
		c.ConnConfig.RuntimeParams["search_path"] = "pg_catalog"
	})
	assert.Equal(t, d.value(allStates), "k=1")
}

func TestAHarmlessSQLView_StatesViewInAnotherEncoding(t *testing.T) {
	t.Parallel()

	d, _ := withRowsView(t, "LATIN1")
	for key, state := range map[string]string{"a": `"é"`, "b": `"日"`, "c": `"\ud83d\ude00"`} {
		d.commitState(key, state)
	}
	assert.Equal(t, d.value(allStates), `a="é" b=NULL c=NULL`)
}

// The first dump has goferry_rows without goferry_states, and the application has a view of its own on top of that.
func TestAHarmlessSQLView_StatesViewBlocksNoRestoreOrMigration(t *testing.T) {
	t.Parallel()

	d := newDatabase(t, "UTF8")
	run(t, d.pool, rowsView+"DROP FUNCTION goferry_states_stored, goferry_states_json CASCADE")
	d.commitState("kept", "1")
	assert.Must(t, d.shell(fromManual(t, "pg_dump")))

	run(t, d.pool, rowsView+"CREATE VIEW report AS SELECT * FROM goferry_states")
	for _, restore := range []string{fromManual(t, restoreInPlace), carelessRestore} {
		d.commitState("lost", "2")
		assert.Must(t, d.shell(restore))
		assert.Equal(t, d.value(allStates), "kept=1")
	}

	run(t, d.pool, "ALTER TABLE goferry.record ALTER body TYPE bytea")
	assert.Must(t, d.shell(fromManual(t, "pg_dump")))
	assert.Must(t, d.shell(carelessRestore))
	assert.Equal(t, d.value(allStates), "kept=1")
}
