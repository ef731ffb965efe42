package postgres_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/hint"
	"github.com/goferry/goferry/internal/store/bundled"
	"github.com/goferry/goferry/internal/store/rowstore"
	"github.com/goferry/goferry/internal/suites/outboxtest"
)

// plan is a node of an executed plan.
type plan struct {
	Node    string  `json:"Node Type"`
	Table   string  `json:"Relation Name"`
	Index   string  `json:"Index Name"`
	Cond    string  `json:"Index Cond"`
	Rows    float64 `json:"Actual Rows"`
	Removed float64 `json:"Rows Removed by Filter"`
	Loops   float64 `json:"Actual Loops"`
	Hit     float64 `json:"Shared Hit Blocks"`
	Read    float64 `json:"Shared Read Blocks"`
	Plans   []plan
}

// cost returns the most pages and table rows that any node has touched.
func (p plan) cost() (pages, rows float64) {
	if pages = p.Hit + p.Read; p.Table != "" {
		rows = (p.Rows + p.Removed) * p.Loops
	}
	for _, child := range p.Plans {
		childPages, childRows := child.cost()
		pages, rows = max(pages, childPages), max(rows, childRows)
	}
	return pages, rows
}

// scans describes the plan's scans of tables, one in each line.
func (p plan) scans() (text string) {
	if p.Table != "" {
		text = fmt.Sprintf("\n%v times %v rows, %v pages: %s %s", p.Loops, p.Rows+p.Removed, p.Hit+p.Read, cmp.Or(p.Index, p.Table), p.Cond)
	}
	for _, child := range p.Plans {
		text += child.scans()
	}
	return text
}

// items is how many keys or entries a statement handles in this test, if that is not 1 or 2.
var items = map[string]float64{
	"log": 100, "keys": 256, "logKeys": 256, "behind": 256, "behindView": 256, "lag": 400, "lagOf": 400,
	"makeMarks": 1000, "dropSome": 1000, "progress": 8100, "summaries": 1000,
}

// fill adds records and one-entry logs for the numbers in a range, and as many entries and rows to the key "hot". Every
// twentieth is pending, and has a skipped entry. The log "1" has one for each number. It uses no temporary table, whose
// schema would discard all plans.
const fill = `
WITH ns AS (SELECT generate_series(%d, %d) AS n),
	records AS (INSERT INTO record (kind, key, fence, behind, body) SELECT 'test', n, 1, n %% 20 = 0, '' FROM ns),
	rows AS (INSERT INTO view_row SELECT 'test', key, n, n, '' FROM ns, unnest(ARRAY[n::text, 'hot']) AS key),
	logs AS (INSERT INTO log (kind, key, fence, len, state) SELECT 'test', n, 1, 1, '' FROM ns RETURNING id, key, id %% 20 = 0 AS pending),
	entries AS (INSERT INTO entry SELECT id, 0, 'first', '' FROM logs),
	marks AS (INSERT INTO mark (log, view, fence, shown, missed, behind) SELECT logs.id, log_view.id, 1, 1, pending::int, pending FROM logs, log_view),
	skipped AS (INSERT INTO left_out SELECT logs.id, log_view.id, 0, 0, 1, '', false FROM logs, log_view WHERE pending),
	backlog AS (INSERT INTO left_out SELECT logs.id, log_view.id, n, 0, 1, '', true FROM logs, log_view, ns WHERE key = '1'),
	hot AS (UPDATE log SET len = len + (SELECT count(*) FROM ns) WHERE kind = 'test' AND key = 'hot' RETURNING id, len)
INSERT INTO entry SELECT id, len - row_number() OVER (), n, '' FROM hot, ns`

const (
	plannedTables = "record, view_row, log, entry, mark, log_view, left_out"
	analyze       = "ANALYZE " + plannedTables

	addView   = "INSERT INTO log_view (kind, name, next) VALUES ('test', 'v', NULL)"
	deleteAll = "DELETE FROM record; DELETE FROM view_row; DELETE FROM log; DELETE FROM entry; DELETE FROM mark; DELETE FROM left_out"

	// addOneRow follows addView, and leaves one row in each table.
	addOneRow = `
SELECT nextval('fence'), nextval('view_row_seq');
INSERT INTO record (kind, key, fence, behind, body) VALUES ('test', 'one', 1, false, '');
INSERT INTO view_row VALUES ('test', 'one', 'first', 0, '');
INSERT INTO log (kind, key, fence, len, state) VALUES ('test', 'one', 1, 1, '');
INSERT INTO entry VALUES (1, 0, 'first', '');
INSERT INTO mark (log, view, fence, shown, missed, behind) VALUES (1, 1, 1, 1, 1, true);
INSERT INTO left_out VALUES (1, 1, 0, 0, 1, '', false)`
)

// Law BoundedWork: no statement's cost depends on the size of a table or of a log, whatever the
// statistics said when it was planned. The server reports the plans of real calls through
// auto_explain.
func TestPlans(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("fills tables")
	}

	index := string(assert.Value(os.ReadFile("rows_index.sql")))

	t.Run("growing tables", func(t *testing.T) {
		database, setup := explainedDatabase(t)
		pooler := assert.Value(server.Pooler())
		t.Cleanup(func() { pooler.Close() })
		direct, pooled := planChecker(t, server.ConnString(database)), planChecker(t, pooler.ConnString(database)+" default_query_exec_mode=exec")

		direct("empty")
		setup(fmt.Sprintf(fill, 1, 60), analyze)
		direct("small")
		setup(fmt.Sprintf(fill, 61, 8000))
		direct("grown")
		setup(analyze)
		direct("skewed")
		pooled("through PgBouncer")
		setup(index)
		direct("indexed")
		pooled("indexed, through PgBouncer")
	})

	for name, history := range map[string][]string{
		"empty tables":   {analyze},
		"one row":        {addView, addOneRow, analyze},
		"emptied tables": {addView, fmt.Sprintf(fill, 1, 200), analyze, deleteAll, analyze},

		"nothing, indexed":        {index},
		"empty tables, indexed":   {index, analyze},
		"one row, indexed":        {index, addView, addOneRow, analyze},
		"emptied tables, indexed": {index, addView, fmt.Sprintf(fill, 1, 200), analyze, deleteAll, analyze},
	} {
		t.Run("statistics of "+name, func(t *testing.T) {
			database, setup := explainedDatabase(t)
			setup(history...)
			early, late := planChecker(t, server.ConnString(database)), planChecker(t, server.ConnString(database))

			early("small")
			setup(fmt.Sprintf(fill, 1, 1200))
			early("planned before the growth")
			late("planned after the growth")
		})
	}
}

// explainedDatabase creates a database that reports its plans, and that autovacuum leaves alone. setup runs statements
// on its tables.
func explainedDatabase(t *testing.T) (database string, setup func(statements ...string)) {
	database = fmt.Sprint("plans", schemas.Add(1))
	run(t, admin, "CREATE DATABASE "+database)
	run(t, admin, "ALTER DATABASE "+database+" SET session_preload_libraries = auto_explain")
	for setting := range strings.FieldsSeq("min_duration=0 analyze=on buffers=on timing=off level=notice format=json") {
		run(t, admin, "ALTER DATABASE "+database+" SET auto_explain.log_"+setting)
	}

	pool := newPool(t, server.ConnString(database)+" search_path=goferry auto_explain.log_min_duration=-1", nil)
	assert.Must(t, postgres.Migrate(t.Context(), pool, postgres.Config{}))
	for table := range strings.SplitSeq(plannedTables, ", ") {
		run(t, pool, "ALTER TABLE "+table+" SET (autovacuum_enabled = false)")
	}

	return database, func(statements ...string) {
		for _, sql := range statements {
			run(t, pool, sql)
		}
	}
}

// explainedDB opens a DB with one connection. It adds the plans that it runs to the map, by the texts of their statements.
func explainedDB(t *testing.T, connString string) (*postgres.DB, map[string][]plan) {
	plans := map[string][]plan{}
	db := open(t, newPool(t, connString, func(c *pgxpool.Config) {
		c.MaxConns = 1
		c.ConnConfig.OnNotice = func(_ *pgconn.PgConn, notice *pgconn.Notice) {
			var got struct {
				Text string `json:"Query Text"`
				Plan plan
			}
			if _, text, _ := strings.Cut(notice.Message, "plan:"); json.Unmarshal([]byte(text), &got) == nil {
				plans[got.Text] = append(plans[got.Text], got.Plan)
			}
		}
	}), postgres.Config{MaxViewConns: 2}) // With one, there are no rounds.
	return db, plans
}

// planChecker returns a function that runs every statement on one connection, and checks its cost.
func planChecker(t *testing.T, connString string) func(phase string) {
	db, plans := explainedDB(t, connString)
	return func(phase string) {
		clear(plans)
		useRounds(t, db, "round "+phase)
		useRecords(t, db, phase)
		usePages(t, db, "paged "+phase)
		all, _ := db.Texts()
		maps.Copy(all, db.RoundTexts())
		maps.Copy(all, db.ThroughTexts())
		maps.Copy(all, db.RowTexts())

		// The index cannot affect the statements of other tables, and those of logs take most of the time.
		if assert.Value(db.Engine("test").RowsIndexed(t.Context())) {
			maps.DeleteFunc(all, func(_, text string) bool { return !strings.Contains(text, "view_row") })
		} else {
			useLogs(t, db, phase)
		}

		for name, text := range all {
			if len(plans[text]) == 0 && !strings.HasPrefix(text, "LOCK") && name != "takeTurn" {
				t.Errorf("%s: %s has not run", phase, name)
			}
			for _, p := range plans[text] {
				if strings.Contains(p.scans(), "view_row_order") && name != "oldestFirst" && name != "newestFirst" && name != "oldestRows" {
					t.Errorf("%s: %s uses the index of pages%s", phase, name, p.scans())
				}
				if pages, rows := p.cost(); pages > 60+12*items[name] || rows > 10+2*items[name] {
					t.Errorf("%s: %s touches %v pages and %v rows%s", phase, name, pages, rows, p.scans())
					break
				}
			}
		}
	}
}

// useRounds creates key in a trying round, and updates it in a waiting one.
func useRounds(t *testing.T, db *postgres.DB, key string) {
	for _, conflicted := range []bool{false, true} {
		id := fmt.Sprint(conflicted)
		assert.Must(t, writeInRound(t.Context(), joinRound(t, db, key, conflicted, id), key, id))
	}
}

func useRecords(t *testing.T, db *postgres.DB, key string) {
	ctx, e, body := t.Context(), db.Engine("test"), []byte("{}")
	fence := func(key string) backends.Fence { return assert.Value(e.Read(ctx, key)).Fence }
	for _, key := range []string{"hot", key, key} {
		assert.Value(e.Commit(ctx, key, fence(key), durable.StoredRecord{Behind: true, Body: body}))
	}
	rows, both := []durable.StoredRow{{ID: key, Body: body}}, []string{key, "hot"}
	assert.Must(t, e.Refuse(ctx, key, fence(key), "no", true))
	assert.Must(t, db.CommitTogether(ctx, both, []backends.Fence{fence(key), fence("hot")})[0])
	assert.Must(t, db.SettleTogether(ctx, both, fence(key))[0])
	assert.Must(t, e.Settle(ctx, "hot", fence("hot"), body, rows))
	assert.Value(e.CommitWithRows(ctx, "new "+key, 0, body, rows))
	assert.Value(e.CommitWithRows(ctx, "hot", fence("hot"), body, rows))
	assert.Value(e.CommitWithRows(ctx, "hot", fence("hot"), body, append(rows, durable.StoredRow{ID: "new " + key, Body: body})))
	assert.Value(e.CommitUnread(ctx, "hot", fence("hot"), body, outboxtest.StoredRows("alone "+key)))
	assert.Value(e.CommitUnread(ctx, "hot", fence("hot"), body, outboxtest.StoredRows("first "+key, "second "+key)))
	for i, unread := range [][]string{nil, {"hot"}} {
		pair := outboxtest.StoredRows(fmt.Sprint("shared ", key, i), fmt.Sprint("shared ", key, i))
		_, errs := db.CommitRowsTogether(ctx, []string{"hot", "new " + key}, []backends.Fence{fence("hot"), fence("new " + key)}, pair, unread...)
		assert.Must(t, errors.Join(errs...))
	}
	assert.Must(t, e.Put(ctx, key, rows))
	assert.Must(t, e.PutView(ctx, key, fence(key), body))
	assert.Value(e.View(ctx, key))
	assert.Value(e.Rows(ctx, key))
	assert.Value(e.Present(ctx, "hot", both))
	assert.Value(e.FindRows(ctx, "hot", both))
	assert.Value(e.Lag(ctx))
	assert.Value(db.Kinds(ctx))
	for _, of := range []durable.Listing{durable.AllKeys, durable.PendingKeys, durable.ParkedKeys} {
		_, _, err := e.List(ctx, of, "5")
		assert.Must(t, err)
	}
	assert.Must(t, e.RemoveRows(ctx, "hot", fence("hot"), both))
	assert.Must(t, e.Delete(ctx, key, fence(key)))
}

// usePages reads first and deep pages. Without the index a page may read all rows of its key, so the key is then a short one.
func usePages(t *testing.T, db *postgres.DB, key string) {
	ctx, e := t.Context(), db.Engine("test")
	assert.Must(t, e.Put(ctx, key, outboxtest.StoredRows("a", "b")))
	assert.Equal(t, assert.Value(e.CountRows(ctx, key)), 2)

	rows := assert.Value(e.PageRows(ctx, key, everyRow))
	if assert.Value(e.RowsIndexed(ctx)) {
		key = "hot"
	}

	for _, r := range []rowstore.Range{everyRow, {From: 600, To: math.MaxInt64}, {From: 1, To: 600}} {
		for _, r.NewestFirst = range []bool{false, true} {
			r.Limit = 5
			assert.Value(e.PageRows(ctx, key, r))
		}
	}
	assert.Value(e.OldestRows(ctx, []string{key, "700"}, 100))
	assert.Value(e.RecordPrefixes(ctx, []string{"hot", "700"}))
	assert.Value(e.KeysWithRow(ctx, map[string]string{"hot": "700", "700": "none"}))
	assert.Value(e.RemoveUnchanged(ctx, append(rows, rowstore.Row{Key: "hot", ID: "700", Seq: 700})))
}

func useLogs(t *testing.T, db *postgres.DB, key string) {
	ctx, e, body := t.Context(), db.Engine("test"), []byte("0")
	hot := func() durable.StoredLog { return assert.Value(e.ReadLog(ctx, "hot", numbered(100))) }
	listed := func(_ []string, _ string, err error) { assert.Must(t, err) }
	assert.Must(t, e.Register(ctx, "v"))
	for i := range 2 {
		_, _, err := e.CommitLog(ctx, "hot", hot().Fence, body, []durable.StoredEntry{{Pos: hot().Len, ID: fmt.Sprint(key, i), Body: body}})
		assert.Must(t, err)
	}
	pair := []durable.StoredEntry{{Pos: hot().Len, ID: key + "a", Body: body}, {Pos: hot().Len + 1, ID: key + "b", Body: body}}
	_, _, pairErr := e.CommitLog(witnessing(ctx, hint.NewWitness(uint64(hot().Fence))), "hot", hot().Fence, body, pair)
	assert.Must(t, pairErr)
	log := assert.Value(e.ReadLog(ctx, "hot", []string{key + "a"}))
	mark := assert.Value(e.MoveMarkWith(ctx, "hot", log.Marks[0], backends.Move{Shown: log.Len}, storetest.TxView("v", writeNothing)))
	mark = assert.Value(e.MoveMark(ctx, "hot", mark, backends.Move{Shown: log.Len, Left: []backends.Left{{Pos: log.Len - 1}}}))
	_, _, err := e.TrimLog(ctx, "hot", log.First+1)
	assert.Must(t, err)
	_, _, err = e.TrimLog(ctx, "1", 1)
	assert.Must(t, err)
	assert.Value(e.ExpireLog(ctx, "hot", assert.Value(e.Identities(ctx, "hot", log.First, log.First+1))))
	stamped := assert.Value(e.Identities(ctx, "hot", log.First+1, log.First+2))
	stamped[0].Body = body
	assert.Value(e.ExpireLog(ctx, "hot", stamped))
	assert.Equal(t, hot().First, log.First+2) // A statement that a view holds up skips the costly part of its plan.
	assert.Value(e.Entries(ctx, "hot", log.Len-2, log.Len))
	assert.Value(e.EntryPrefixes(ctx, "hot", log.Len-2, log.Len))
	assert.Value(e.Identities(ctx, "hot", log.Len-2, log.Len))
	for _, from := range []string{"5", "hot"} {
		_, _, err = e.ListSummaries(ctx, from)
		assert.Must(t, err)
	}
	assert.Value(e.Left(ctx, "hot", "v"))
	assert.Value(e.MoveMark(ctx, "hot", mark, backends.Move{Shown: log.Len, Done: []int64{log.Len - 1}}))
	assert.Value(e.Views(ctx))
	assert.Value(e.LagOf(ctx, "v"))
	listed(e.ListLogs(ctx, "5"))
	listed(e.ListBehind(ctx, "v", false, "6000"))
	listed(e.ListBehind(ctx, "v", true, ""))
	_, _, err = e.Progress(ctx, "v")
	assert.Must(t, err)
	copied := durable.StoredLog{Len: 1, State: body, Marks: log.Marks, Found: []durable.StoredEntry{{ID: "a", Body: body}}}
	assert.Must(t, e.DeleteLog(ctx, key, assert.Value(e.RestoreLog(ctx, key, 0, copied))))
	long := durable.StoredLog{First: bundled.ShortLog + 1, State: body}
	assert.Must(t, e.DeleteLog(ctx, key, assert.Value(e.RestoreLog(ctx, key, 0, long))))
	assert.Must(t, errors.Join(db.FindLocked(ctx, "hot")...))
	assert.Must(t, e.RepairView(ctx, "hot", storetest.TxView("v", writeNothing)))
	assert.Must(t, e.RegisterKey(ctx, "hot", "new"))
	assert.Value(e.Registering(ctx, "new"))
	assert.Must(t, e.Register(ctx, "new"))
	assert.Must(t, e.Drop(ctx, "new"))
}

// numbered returns the numbers below n as texts.
func numbered(n int) (all []string) {
	for i := range n {
		all = append(all, fmt.Sprint(i))
	}
	return all
}

func TestViewsKeepTheirPlannerSettings(t *testing.T) {
	t.Parallel()
	s := newShownLogs(newDB(t, func(c *pgxpool.Config) { c.MaxConns = 1 }))
	run(t, s.db.Pool(), "SET plan_cache_mode = force_custom_plan")
	insert := s.db.In("INSERT INTO SCHEMA.shown (id) SELECT current_setting('plan_cache_mode') || ' ' || current_setting('enable_sort')")
	for key, write := range map[string]pipeline{
		"batch": s.batched(func(b *postgres.Batch, _ string) { b.Queue(insert) }),
		"tx": s.pipeline(func(_ *shownLogs, ctx context.Context, tx postgres.Tx, _ string, _ entries) error {
			_, err := tx.Exec(ctx, insert)
			return err
		}),
	} {
		s.backlog(t, key, 1)
		assert.Value(write.Resume(t.Context(), key))
		assert.Value(write.Call(t.Context(), key, []string{"a"}))
	}
	assert.Equal(t, fmt.Sprint(texts(t, s.db.In("SELECT id || ' ' || count(*) FROM SCHEMA.shown WHERE key IS NULL GROUP BY id"))), "[force_custom_plan on 4]")
}
