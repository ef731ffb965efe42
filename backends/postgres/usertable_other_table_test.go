package postgres_test

import (
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
)

const (
	otherTableWarning = "postgres: the kind was last opened for another table that still exists"

	createPosting = "CREATE TABLE SCHEMA.posting (LIKE SCHEMA.movement INCLUDING ALL)"
)

// loggedAtOpenOf returns the log of a new process that opens this table under kind.
func (s stockTable) loggedAtOpenOf(kind, table string, set func(*pgxpool.Config)) string {
	s.t.Helper()
	db := open(s.t, newPool(s.t, server.ConnString("postgres"), set), s.config)

	return loggedDuring(func() {
		assert.Value(postgres.OpenTable[movement](s.t.Context(), db, kind, postgres.Table{Name: db.In(table), Key: "sku", ID: "id"}))
	})
}

func TestTableWarnsOnceOfAnotherTableOfItsKind(t *testing.T) {
	s := newStockTable(t, plainMovements+createPosting, nil)
	assert.Equal(t, s.loggedAtOpenOf("postings", "SCHEMA.posting", nil), "")

	for _, mode := range queryModes {
		logged := s.loggedAtOpenOf("stock", "SCHEMA.posting", inMode(mode))
		wantOneWarning(t, logged, otherTableWarning, "its own kind or Config.Schema")
		assert.Matches(t, logged, `table=.*\.posting" kind=stock other_table=.*\.movement"`)

		assert.Equal(t, s.loggedAtOpenOf("stock", "SCHEMA.posting", nil), "")
		wantOneWarning(t, s.loggedAtStart(nil), otherTableWarning)
	}
}

func TestTableWarnsOfALockedTableInAnotherRolesSchema(t *testing.T) {
	s := newStockTable(t, plainMovements, nil)
	role, grant := newAppRole(t, s.config.Schema)
	staging := role + "_staging"
	run(t, admin, grant+"; CREATE SCHEMA "+staging)
	s.run("CREATE TABLE " + staging + ".movement (LIKE SCHEMA.movement INCLUDING ALL)")

	inStaging := func(c *pgxpool.Config) { c.ConnConfig.RuntimeParams["search_path"] = staging }
	wantOneWarning(t, s.loggedAtOpenOf("stock", "movement", inStaging), otherTableWarning)

	s.hold("LOCK " + staging + ".movement")
	asRole := func(c *pgxpool.Config) { c.ConnConfig.User = role }
	wantOneWarning(t, s.loggedAtStart(asRole), otherTableWarning, "other_table="+staging+".movement")
}

func TestTableDoesNotWarnOfAnotherSpelling(t *testing.T) {
	s := newStockTable(t, plainMovements, nil)
	inSchema := func(c *pgxpool.Config) { c.ConnConfig.RuntimeParams["search_path"] = s.db.In("SCHEMA") }
	quotingAll := func(c *pgxpool.Config) { c.ConnConfig.RuntimeParams["quote_all_identifiers"] = "on" }

	assert.Equal(t, s.loggedAtOpenOf("stock", "MOVEMENT", inSchema), "")
	assert.Equal(t, s.loggedAtOpenOf("stock", `SCHEMA."movement"`, nil), "")
	assert.Equal(t, s.loggedAtStart(quotingAll), "")
}

func TestTableDoesNotWarnOfItsPredecessor(t *testing.T) {
	const rename = "ALTER TABLE SCHEMA.movement RENAME TO posting;"
	migrations := map[string]string{
		"renamed":       rename,
		"behind a view": rename + "CREATE VIEW SCHEMA.movement AS TABLE SCHEMA.posting",
		"partition":     createPosting + " PARTITION BY LIST (sku); ALTER TABLE SCHEMA.posting ATTACH PARTITION SCHEMA.movement DEFAULT",
		"damaged claim": rename + "UPDATE SCHEMA.record SET body = 'damaged' WHERE kind = ''",
	}

	for name, migration := range migrations {
		t.Run(name, func(t *testing.T) {
			s := newStockTable(t, plainMovements, nil)
			s.book(sharedKeys, "k", "a")

			s.run(migration)
			assert.Equal(t, s.loggedAtOpenOf("stock", "SCHEMA.posting", nil), "")
		})
	}
}
