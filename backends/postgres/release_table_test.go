package postgres_test

import (
	"flag"
	"os"
	"path/filepath"
	"testing"

	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

var tableFixtureTo = flag.String("table-fixture", "", "write a new fixture of OpenTable to this file")

// writeTableFixture stores each form of a record of OpenTable.
func writeTableFixture(s moveScene) {
	s.add(struct{ outbox.Table[movedRow] }{s.old}, "moved", "a", "b")
	assert.Must(s.t, s.move())

	stores := storesOf[movedRow](s.openEngine())
	table := stores.direct
	s.add(stores.on(inTwoWrites), "settled", "a", "b")
	s.add(table, "through", "a", "b")
	assert.Value(movePipeline(outbox.Config{Window: 2}).Provide(table).Call(s.t.Context(), "window", []string{"a", "b"}))
	s.add(table, "waiting", "a")
	s.add(moveRefusing{stores.on(inTwoWrites)}, "waiting", "b")
}

// resumeTableFixture checks what writeTableFixture has stored, and goes on with each key.
func resumeTableFixture(s moveScene) {
	assert.Equal(s.t, open(s.t, s.pool, postgres.Config{}).Engine("stock").TableOfRows(), "public.movement")
	assert.Equal(s.t, s.value("SELECT count(*) FROM movement"), "9")

	table := s.openTable()
	for _, key := range []string{"moved", "settled", "through", "window", "waiting"} {
		s.wantDuplicates(table, key, "a", "b")
		assert.Equal(s.t, s.add(table, key, "c")[0].Result.Row.OnHand, 15)
	}
	assert.Equal(s.t, s.value("SELECT count(*) FROM movement"), "15")
}

const dropTableFixture = "DROP SCHEMA goferry CASCADE; DROP TABLE movement"

func TestTableFormat1(t *testing.T) {
	t.Parallel()
	s := newMoveScene(t)
	writeTableFixture(s)
	written := s.contents()

	if *tableFixtureTo != "" {
		assert.Must(t, s.shell(`pg_dump --inserts --no-owner "$DATABASE_URL" | grep -Ev '^(--|$|SET |\\|SELECT pg_catalog.set_config)' >dump.sql`))
		assert.Must(t, os.WriteFile(*tableFixtureTo, assert.Value(os.ReadFile(filepath.Join(s.dir, "dump.sql"))), 0o644))
	}

	run(t, s.pool, dropTableFixture)
	run(t, s.pool, string(assert.Value(os.ReadFile("testdata/releases/table-format1/dump.sql"))))
	assert.Must(t, postgres.Migrate(t.Context(), s.pool, postgres.Config{}))

	assert.Equal(t, written, s.contents())
	resumeTableFixture(s)
}

func TestTableKindSurvivesDumpAndRestore(t *testing.T) {
	t.Parallel()
	s := newMoveScene(t)
	writeTableFixture(s)
	assert.Must(t, s.shell(fromManual(t, "pg_dump")))

	run(t, s.pool, dropTableFixture)
	assert.Must(t, s.shell(`EMPTY_DATABASE_URL=$DATABASE_URL; `+fromManual(t, "pg_restore")))
	resumeTableFixture(s)
}
