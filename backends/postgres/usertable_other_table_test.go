package postgres_test

import (
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

const (
	otherTableError = "the kind stock has the states of the table"

	createPosting = "CREATE TABLE SCHEMA.posting (LIKE SCHEMA.movement INCLUDING ALL);"
)

// processOn returns a new process that has opened table under kind. Only the name and SharedKind of table count.
func (s stockTable) processOn(kind string, table postgres.Table, set func(*pgxpool.Config)) (_ stockTable, err error) {
	s.t.Helper()
	s.db = open(s.t, newPool(s.t, server.ConnString("postgres"), set), s.config)

	table.Name, table.Key, table.ID = s.db.In(table.Name), "sku", "id"
	s.engine, err = postgres.OpenTable[movement](s.t.Context(), s.db, kind, table)
	if err == nil {
		s.store = outbox.OnEngine[movement](s.engine)
	}
	return s, err
}

// errorAtOpenOf returns the error of a new process that opens this table under the kind "stock".
func (s stockTable) errorAtOpenOf(table string, set func(*pgxpool.Config)) error {
	s.t.Helper()
	return assert.Err(s.processOn("stock", postgres.Table{Name: table}, set))
}

func TestTableRefusesTheKindOfAnotherTable(t *testing.T) {
	t.Parallel()
	s := newStockTable(t, plainMovements+createPosting, nil)

	for _, mode := range queryModes {
		assert.Contains(t, fmt.Sprint(s.errorAtOpenOf("SCHEMA.posting", inMode(mode))), otherTableError, ".movement", "SharedKind")
	}
	assert.NoError(t, s.errorAtOpenOf("SCHEMA.movement", nil))
}

func TestOnlyOneOfTwoTablesGetsANewKind(t *testing.T) {
	t.Parallel()
	s := newStockTable(t, plainMovements+createPosting, nil)

	for i := range 10 {
		opened := make(chan bool)
		for _, name := range []string{"SCHEMA.movement", "SCHEMA.posting"} {
			go func() {
				table := postgres.Table{Name: s.db.In(name), Key: "sku", ID: "id"}
				opened <- assert.Err(postgres.OpenTable[movement](t.Context(), s.db, fmt.Sprint("kind", i), table)) == nil
			}()
		}
		assert.Equal(t, <-opened, !<-opened)
	}
}

func TestTablesShareAKindOnRequest(t *testing.T) {
	t.Parallel()
	s := newStockTable(t, plainMovements+createPosting, nil)

	for start := range 2 {
		for _, name := range []string{"SCHEMA.movement", "SCHEMA.posting"} {
			tenant := assert.Value(s.processOn("stock", postgres.Table{Name: name, SharedKind: true}, nil))
			assert.Equal(t, tenant.book(name, fmt.Sprint(start)).Row.Number, start+1)
		}
	}
}

// This follows the error, for two tables whose rows have been counted in one state.
func TestTablesThatHaveSharedAKeyRecoverUnderNewKinds(t *testing.T) {
	t.Parallel()
	s := newStockTable(t, plainMovements+createPosting, nil)
	names := []string{"SCHEMA.movement", "SCHEMA.posting"}
	for _, name := range names {
		assert.Value(s.processOn("stock", postgres.Table{Name: name, SharedKind: true}, nil)).book("k", "a")
	}

	for i, name := range names {
		tenant := assert.Value(s.processOn(fmt.Sprint("stock", i), postgres.Table{Name: name}, nil))
		tenant.wantStartNeeded(true)
		assert.Equal(t, tenant.bookAfterCounting(name, "k", "b"), 2)
	}
}

func TestTableRefusesTheKindOfALockedTableInAnotherRolesSchema(t *testing.T) {
	t.Parallel()
	s := newStockTable(t, plainMovements, nil)
	role, grant := newAppRole(t, s.config.Schema)
	staging := role + "_staging"
	run(t, admin, grant+"; CREATE SCHEMA "+staging)
	s.run("CREATE TABLE " + staging + ".movement (LIKE SCHEMA.movement INCLUDING ALL)")

	inStaging := func(c *pgxpool.Config) { c.ConnConfig.RuntimeParams["search_path"] = staging }
	assert.Value(s.processOn("stock", postgres.Table{Name: "movement", SharedKind: true}, inStaging))

	s.hold("LOCK " + staging + ".movement")
	asRole := func(c *pgxpool.Config) { c.ConnConfig.User = role }
	assert.Contains(t, fmt.Sprint(s.errorAtOpenOf("SCHEMA.movement", asRole)), otherTableError+" "+staging+".movement")
}

// This follows the error, for a schema that was copied with its table.
func TestACopiedSchemaTakesItsOwnTable(t *testing.T) {
	t.Parallel()
	original, copied := newStockTable(t, plainMovements, nil), newStockTable(t, plainMovements, nil)
	original.book("k", "a")

	from := original.db.In("SCHEMA")
	copied.run("DELETE FROM SCHEMA.record; INSERT INTO SCHEMA.record TABLE " + from + ".record;" +
		"INSERT INTO SCHEMA.movement TABLE " + from + ".movement")
	copied.run("SELECT setval('SCHEMA.fence', nextval('" + from + ".fence'))")

	assert.Contains(t, fmt.Sprint(copied.errorAtOpenOf("SCHEMA.movement", nil)),
		"If the schema "+copied.config.Schema+" was copied", "leave it alone", "SharedKind here for one start")
	assert.Value(copied.processOn("stock", postgres.Table{Name: "SCHEMA.movement", SharedKind: true}, nil))

	for _, s := range []stockTable{copied, original} {
		next := assert.Value(s.processOn("stock", postgres.Table{Name: "SCHEMA.movement"}, nil))
		next.wantStartNeeded(false)
		assert.Equal(t, next.book("k", "b").Row.Number, 2)
	}
}

func TestTableKeepsItsKindUnderAnotherSpelling(t *testing.T) {
	t.Parallel()
	s := newStockTable(t, plainMovements, nil)
	inSchema := func(c *pgxpool.Config) { c.ConnConfig.RuntimeParams["search_path"] = s.db.In("SCHEMA") }
	quotingAll := func(c *pgxpool.Config) { c.ConnConfig.RuntimeParams["quote_all_identifiers"] = "on" }

	assert.NoError(t, s.errorAtOpenOf("MOVEMENT", inSchema))
	assert.NoError(t, s.errorAtOpenOf(`SCHEMA."movement"`, nil))
	assert.NoError(t, s.errorAtOpenOf("SCHEMA.movement", quotingAll))
}

func TestTableTakesTheKindOfItsPredecessor(t *testing.T) {
	t.Parallel()
	const rename = "ALTER TABLE SCHEMA.movement RENAME TO posting;"
	migrations := map[string]string{
		"renamed":       rename,
		"behind a view": rename + "CREATE VIEW SCHEMA.movement AS TABLE SCHEMA.posting",
		"partition": `CREATE TABLE SCHEMA.posting (LIKE SCHEMA.movement INCLUDING ALL) PARTITION BY LIST (sku);
			ALTER TABLE SCHEMA.posting ATTACH PARTITION SCHEMA.movement DEFAULT`,
		"copied":        createPosting + "INSERT INTO SCHEMA.posting TABLE SCHEMA.movement; ALTER TABLE SCHEMA.movement RENAME TO old",
		"damaged claim": rename + "UPDATE SCHEMA.record SET body = 'damaged' WHERE kind = ''",
	}

	for name, migration := range migrations {
		t.Run(name, func(t *testing.T) {
			s := newStockTable(t, plainMovements, nil)
			s.book("k", "a")

			s.run(migration)
			next := assert.Value(s.processOn("stock", postgres.Table{Name: "SCHEMA.posting"}, nil))
			next.wantStartNeeded(false)
			assert.Equal(t, next.book("k", "b").Row.Number, 2)
		})
	}
}
