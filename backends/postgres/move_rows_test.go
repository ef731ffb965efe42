package postgres_test

import (
	"context"
	_ "embed"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

//go:embed move_rows.sql
var moveScript string

// movedRow is the Row of move_rows.sql.
type movedRow struct {
	At       time.Time
	Quantity int
	OnHand   int
}

// moveScene is a database with the table of move_rows.sql, and a process that uses the bundled rows of "stock".
type moveScene struct {
	database
	old *outbox.Store[movedRow]
}

func newMoveScene(t *testing.T) moveScene {
	d := newDatabase(t, "UTF8")
	run(t, d.pool, regexp.MustCompile(`CREATE TABLE movement .*`).FindString(moveScript))
	return moveScene{d, outbox.OnEngine[movedRow](open(t, d.pool, postgres.Config{}).Kind("stock"))}
}

// move runs the command of the manual. edits has pairs of a text in the script and its replacement.
func (s moveScene) move(edits ...string) error {
	script := strings.NewReplacer(edits...).Replace(moveScript)
	assert.Must(s.t, os.WriteFile(filepath.Join(s.dir, "move_rows.sql"), []byte(script), 0o600))

	manual := assert.Value(os.ReadFile("../../docs/rows.md"))
	return s.shell(string(regexp.MustCompile(`psql .* move_rows\.sql`).Find(manual)))
}

func (s moveScene) openTable() *outbox.Store[movedRow] {
	s.t.Helper()
	return outbox.OnEngine[movedRow](s.openEngine())
}

func (s moveScene) openEngine() durable.Engine {
	s.t.Helper()
	db := open(s.t, s.pool, postgres.Config{})
	engine, err := postgres.OpenTable[movedRow](s.t.Context(), db, "stock", postgres.Table{Name: "movement", Key: "sku", ID: "id"})
	assert.Must(s.t, err)
	return engine
}

// movePipeline adds 5 to the stock for each ID.
func movePipeline(config outbox.Config) outbox.Pipeline[int, string, movedRow] {
	step := func(onHand int, _ string) (int, movedRow, error) {
		return onHand + 5, movedRow{time.Date(2026, 3, 4, 5, 6, 7, 8000, time.UTC), 5, onHand + 5}, nil
	}
	return outbox.New(func(id string) string { return id }, step, config)
}

func (s moveScene) add(table outbox.Table[movedRow], key string, ids ...string) []outbox.Outcome[movedRow] {
	s.t.Helper()
	outcomes, err := movePipeline(outbox.Config{}).Provide(table).Call(s.t.Context(), key, ids)
	assert.Must(s.t, err)
	return outcomes
}

// wantDuplicates retries the first IDs of key, which must be in their order.
func (s moveScene) wantDuplicates(table outbox.Table[movedRow], key string, ids ...string) {
	s.t.Helper()
	for i, outcome := range s.add(table, key, ids...) {
		assert.NoError(s.t, outcome.Err)
		assert.Equal(s.t, outcome.Result.Duplicate, true)
		assert.Equal(s.t, outcome.Result.Row.OnHand, 5*(i+1))
		assert.Equal(s.t, outcome.Result.Row.At.Nanosecond(), 8000)
	}
}

// contents returns all records and rows, without their fences and the times of their markers.
func (s moveScene) contents() string {
	return s.value(`SELECT string_agg(line, E'\n' ORDER BY line COLLATE "C") FROM (
		SELECT concat_ws('|', kind, key, behind, refusal, view, encode(body, 'escape')) FROM goferry.record UNION ALL
		SELECT view_row::text FROM goferry.view_row UNION ALL
		SELECT movement::text FROM movement
	) AS lines (line)`)
}

// moveRefusing is a table whose rows keep waiting.
type moveRefusing struct{ outbox.Table[movedRow] }

func (moveRefusing) Insert(_ context.Context, _ string, entries []outbox.Entry[movedRow]) []error {
	return slices.Repeat([]error{backends.ErrInvalid}, len(entries))
}

func TestTableMoveKeepsStatesAndRows(t *testing.T) {
	t.Parallel()
	s := newMoveScene(t)
	run(t, s.pool, `ALTER TABLE movement ADD n serial; INSERT INTO goferry.view_row VALUES ('other', 'k', 'z', 1, '\xff')`)

	ids := []string{"z", `'é\`, "both", "waiting"}
	s.add(struct{ outbox.Table[movedRow] }{s.old}, "k", ids[:2]...)
	both := s.add(moveRefusing{s.old}, "k", ids[2:]...)[0].Result.Row
	assert.Must(t, s.old.Insert(t.Context(), "k", []outbox.Entry[movedRow]{{ID: "both", Row: both}})[0])
	run(t, s.pool, "CLUSTER goferry.view_row USING view_row_pkey") // Now only seq has their order.

	const inOrder = "SELECT string_agg(id || ':' || on_hand, ' ' ORDER BY n) FROM movement"
	for range 2 {
		assert.Must(t, s.move())
		assert.Equal(t, s.value(inOrder), `z:5 'é\:10 both:15`)
		assert.Equal(t, s.value("SELECT string_agg(kind, ' ') FROM goferry.view_row"), "other")
	}

	table := s.openTable()
	assert.Equal(t, s.value("SELECT string_agg(key, ' ') FROM goferry.record WHERE behind"), "k")
	s.wantDuplicates(table, "k", ids...)
	s.add(table, "k", "new")
	assert.Equal(t, s.value(inOrder), `z:5 'é\:10 both:15 waiting:20 new:25`)
}

func TestTableMoveRepairsAStrayKey(t *testing.T) {
	t.Parallel()
	s := newMoveScene(t)
	table := s.openTable()
	good := s.add(table, "good", "a")[0].Result.Row

	s.add(s.old, "stray", "a")
	s.add(moveRefusing{s.old}, "waiting", "a")
	assert.Must(t, s.old.Insert(t.Context(), "good", []outbox.Entry[movedRow]{{ID: "a", Row: good}})[0])

	for _, config := range []outbox.Config{{}, fromCache.config} {
		_, err := movePipeline(config).Provide(table).Call(t.Context(), "stray", []string{"a"})
		assert.ErrorContains(t, err, "docs/rows.md#moving-rows-to-a-typed-table")
	}
	s.wantDuplicates(s.openTable(), "good", "a")

	assert.Must(t, s.move())
	s.openTable()
	for _, key := range []string{"good", "stray", "waiting"} {
		s.wantDuplicates(table, key, "a")
	}
	assert.Equal(t, s.value("SELECT count(*) FROM movement"), "3")
}

func TestTableMoveChangesNothingIfItFails(t *testing.T) {
	t.Parallel()
	s := newMoveScene(t)
	s.openTable() // Its claim must stay too.
	s.add(s.old, "007", "a", "b")

	wantFailure := func(message string, edits ...string) {
		t.Helper()
		before := s.contents()
		assert.ErrorContains(t, s.move(edits...), message)
		assert.Equal(t, s.contents(), before)
	}
	wantFailure("has no records", ":'kind'", "'stok'")

	const good = `{"At":"2026-03-04T05:06:07Z","Quantity":5,"OnHand":10}`
	const setBody = "UPDATE goferry.view_row SET body = $1 WHERE id = 'b'"
	tests := []struct{ quantity, want string }{
		{``, "(007,b) lacks a field"},
		{`"Quantity":5,"Note":"",`, "has one that would be lost"},
		{`"Quantity":1.5,`, "integer"},
		{"\xff", "invalid byte sequence"},
	}
	for _, test := range tests {
		assert.Value(s.pool.Exec(t.Context(), setBody, []byte(strings.Replace(good, `"Quantity":5,`, test.quantity, 1))))
		wantFailure(test.want)
	}
	assert.Value(s.pool.Exec(t.Context(), setBody, []byte(good)))

	run(t, s.pool, "INSERT INTO movement VALUES ('007', 'b', now(), 5, 15)")
	wantFailure("(007,b) is missing from the table, or differs")

	run(t, s.pool, `DELETE FROM movement;
		CREATE FUNCTION skip() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
		CREATE TRIGGER skip BEFORE INSERT ON movement FOR EACH ROW WHEN (NEW.id = 'a') EXECUTE FUNCTION skip()`)
	wantFailure("(007,a) is missing")

	run(t, s.pool, "DROP TRIGGER skip ON movement; ALTER TABLE movement ALTER sku TYPE int USING sku::int")
	wantFailure("is missing", "on_hand)\nSELECT key,", "on_hand)\nSELECT key::int,")
}
