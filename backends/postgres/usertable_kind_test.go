package postgres_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/rowstore"
	"github.com/goferry/goferry/outbox"
)

// kindUnclaimed returns a process that uses the bundled rows of "stock". The table exists, and has not been opened.
func kindUnclaimed(t *testing.T) stockTable {
	s := stockTable{t: t, config: newSchema(t)}
	s.db = open(t, admin, s.config)
	s.engine = s.db.Kind("stock")
	s.store = outbox.OnEngine[movement](s.engine)
	s.run(plainMovements)
	return s
}

const (
	kindRecords = "SELECT string_agg(record::text, ' ' ORDER BY kind, key) FROM SCHEMA.record"
	kindClaims  = "SELECT count(*) FROM SCHEMA.record WHERE kind = ''"

	// kindFill stores more than two pages of an outbox's records, and kindTagged counts those that have one tag.
	kindFill = `INSERT INTO SCHEMA.record (kind, key, fence, behind, body)
		SELECT 'stock', n, nextval('SCHEMA.fence'), false, '{"version":1,"state":7}' FROM generate_series(100, 699) AS n`
	kindTagged = `SELECT count(*) FROM SCHEMA.record WHERE body = '{"rowsInTable":true,"version":1,"state":7}' AND NOT behind`
)

func TestTableKindIsRefusedByTheBundledEngine(t *testing.T) {
	t.Parallel()
	s, ctx := newStockTable(t, plainMovements, nil), t.Context()
	s.book("k", "a")
	fence := assert.Value(s.engine.Read(ctx, "k")).Fence
	before := s.value(kindRecords)

	ids, body := []string{"a"}, []byte("{}")
	rows := []durable.StoredRow{{ID: "b", Body: body}}
	for _, db := range []*postgres.DB{s.db, open(t, admin, s.config)} {
		e := db.Engine("stock")
		_, _, readErr := e.ReadWithRows(ctx, "k", ids)
		_, _, listErr := e.ListKeys(ctx, "")

		for method, err := range map[string]error{
			"Read":            assert.Err(e.Read(ctx, "new")),
			"ReadWithRows":    readErr,
			"Commit":          assert.Err(e.Commit(ctx, "new", 0, durable.StoredRecord{Body: body})),
			"CommitWithRows":  assert.Err(e.CommitWithRows(ctx, "k", fence, body, rows)),
			"CommitUnread":    assert.Err(e.CommitUnread(ctx, "k", fence, body, rows)),
			"Settle":          e.Settle(ctx, "k", fence, nil, rows),
			"Put":             e.Put(ctx, "k", rows),
			"PutView":         e.PutView(ctx, "k", fence, body),
			"Refuse":          e.Refuse(ctx, "k", fence, "{}", true),
			"Delete":          e.Delete(ctx, "k", fence),
			"RemoveRows":      e.RemoveRows(ctx, "k", fence, ids),
			"RemoveUnchanged": assert.Err(e.RemoveUnchanged(ctx, []rowstore.Row{{Key: "k", ID: "a"}})),
			"Present":         assert.Err(e.Present(ctx, "k", ids)),
			"FindRows":        assert.Err(e.FindRows(ctx, "k", ids)),
			"Rows":            assert.Err(e.Rows(ctx, "k")),
			"PageRows":        assert.Err(e.PageRows(ctx, "k", rowstore.Range{})),
			"CountRows":       assert.Err(e.CountRows(ctx, "k")),
			"ListKeys":        listErr,
			"OldestRows":      assert.Err(e.OldestRows(ctx, []string{"k"}, 1)),
			"RecordPrefixes":  assert.Err(e.RecordPrefixes(ctx, []string{"k"})),
			"KeysWithRow":     assert.Err(e.KeysWithRow(ctx, map[string]string{"k": "a"})),
			"Expire":          assert.Err(outbox.OnEngine[movement](e).Expire(ctx, func(string, outbox.Entry[movement]) bool { return true })),
		} {
			t.Run(method, func(t *testing.T) {
				assert.ErrorContains(t, err, "open it with OpenTable")
				assert.Equal(t, failure.IsPermanent(err) && !failure.IsBadInput(err), true)
			})
		}
		assert.Equal(t, e.JoinRound(ctx, "k", ids, true, 0), nil)

		keys, _, err := e.List(ctx, durable.AllKeys, "")
		assert.Must(t, err)
		assert.EqualSlices(t, keys, []string{"k"})
		assert.Equal(t, assert.Value(e.Lag(ctx)).Pending, 0)
		assert.EqualSlices(t, assert.Value(db.Kinds(ctx)), []string{"stock"})
		assert.Equal(t, db.Engine("other").TableOfRows(), "")
	}
	assert.Equal(t, s.value(kindRecords), before)
}

func TestTableKindStopsAnEarlierProcess(t *testing.T) {
	t.Parallel()
	for _, path := range commitPaths {
		old, ctx := kindUnclaimed(t), t.Context()
		write := movementsWith(path.config).Provide(old.on(path).store) // It keeps its cache.
		assert.Value(write.Call(ctx, "k", []movement{movementOf("a")}))
		assert.Value(write.Call(ctx, "k", []movement{movementOf("b")}))

		old.run("DELETE FROM SCHEMA.view_row")
		s := old.anotherProcess(nil)
		before := s.value(kindRecords)

		_, err := write.Call(ctx, "k", []movement{movementOf("c")})
		if failure.IsConflict(err) {
			_, err = write.Call(ctx, "k", []movement{movementOf("c")})
		}
		assert.ErrorIs(t, err, backends.ErrUndecodable)

		// It gets no fence with which it could delete the state.
		assert.ErrorContains(t, assert.Err(old.engine.Read(ctx, "k")), "OpenTable")
		_, _, err = old.db.Engine("stock").ReadWithRows(ctx, "k", []string{"a"})
		assert.ErrorContains(t, err, "OpenTable")

		assert.Equal(t, s.value(kindRecords), before)
		assert.Equal(t, s.on(path).book("k", "c").Row.Number, 3)
	}
}

func TestTableKindSurvivesEditsThroughJSONB(t *testing.T) {
	t.Parallel()
	const edit = `UPDATE SCHEMA.record SET fence = nextval('SCHEMA.fence'),
		body = convert_to(%s(jsonb_set(convert_from(body, 'UTF8')::jsonb, '{state}', '%d')), 'UTF8') WHERE kind = 'stock'`

	for _, format := range []string{"concat", "jsonb_pretty"} {
		old := kindUnclaimed(t)
		old.book("k", "expired")
		old.run("DELETE FROM SCHEMA.view_row")
		old.run(fmt.Sprintf(edit, format, 10))

		s := old.anotherProcess(nil)
		s.book("k", "a")
		s.run(fmt.Sprintf(edit, format, 20))
		assert.ErrorIs(t, assert.Err(old.submit("k", movementOf("a"))), backends.ErrUndecodable)

		// Another takeover must not add a second tag.
		s.run("DELETE FROM SCHEMA.record WHERE kind = ''")
		s.anotherProcess(nil).book("k", "b")
		assert.Equal(t, s.rows(), "a:11 b:21")
	}
}

func TestTableKindIsTakenOverByConcurrentOpens(t *testing.T) {
	t.Parallel()
	s := kindUnclaimed(t)
	s.run(kindFill)

	var opens sync.WaitGroup
	for _, mode := range queryModes {
		db := open(t, newPool(t, server.ConnString("postgres")+" pool_max_conns=2", inMode(mode)), s.config)
		opens.Go(func() { assert.NoError(t, assert.Err(openMovements(t.Context(), db))) })
	}
	opens.Wait()
	assert.Equal(t, s.value(kindTagged), "600")
	assert.Equal(t, s.value(kindClaims), "1")

	assert.Equal(t, s.anotherProcess(nil).db.Stats().Transactions, 0)
}

func TestTableKindFinishesAnInterruptedTakeover(t *testing.T) {
	t.Parallel()
	s := kindUnclaimed(t)
	s.run(kindFill)

	s.run("ALTER TABLE SCHEMA.record ADD CONSTRAINT fault CHECK (key <> '356') NOT VALID")
	assert.ErrorContains(t, assert.Err(openMovements(t.Context(), s.db)), "23514")
	assert.Equal(t, s.value(kindTagged+" AND key < '356'"), "256")
	assert.Equal(t, s.value(kindClaims), "0")

	s.run("ALTER TABLE SCHEMA.record DROP CONSTRAINT fault")
	s.anotherProcess(nil)
	assert.Equal(t, s.value(kindTagged), "600")
}

func TestTableKindNoticesARowWrittenDuringTheTakeover(t *testing.T) {
	t.Parallel()
	s := kindUnclaimed(t)
	s.book("k", "a")
	s.run(`DELETE FROM SCHEMA.view_row;
		CREATE FUNCTION SCHEMA.old_program() RETURNS trigger LANGUAGE plpgsql AS
			$$ BEGIN INSERT INTO SCHEMA.view_row VALUES ('stock', 'k', 'b', 1, '{}'); RETURN NULL; END $$;
		CREATE TRIGGER meanwhile AFTER UPDATE ON SCHEMA.record EXECUTE FUNCTION SCHEMA.old_program()`)

	assert.ErrorContains(t, assert.Err(openMovements(t.Context(), s.db)), "has bundled rows")
	assert.Equal(t, s.value(kindClaims), "0")
}

func TestTableKindLeavesOtherStoresUntouched(t *testing.T) {
	t.Parallel()
	const foreign = "is not that of an outbox"
	lastBody := func(body string) string { return "UPDATE SCHEMA.record SET body = '" + body + "' WHERE key = '699'" }
	tests := []struct{ change, want string }{
		{lastBody(`{"version":1,"state":"open","owner":"payload"}`), foreign},
		{lastBody(`{"order":{"version":1,"state":2}}`), foreign},
		{lastBody(`{"Version":1,"State":2}`), foreign},
		{lastBody(`{"version":0,"state":2}`), foreign},
		{lastBody(`{"version":1}`), foreign},
		{lastBody(`\xff00`), foreign},
		{"UPDATE SCHEMA.record SET view = '1'", foreign},
		{"INSERT INTO SCHEMA.view_row VALUES ('stock', '699', 'a', 1, '{}')", "has bundled rows"},
		{"DELETE FROM SCHEMA.record; INSERT INTO SCHEMA.log (kind, key, fence, len, state) VALUES ('stock', 'k', 1, 0, '')", "has logs"},
	}

	s := kindUnclaimed(t)
	for _, test := range tests {
		s.run("DELETE FROM SCHEMA.record; DELETE FROM SCHEMA.view_row;" + kindFill + ";" + test.change)
		before := s.value(kindRecords)

		_, err := openMovements(t.Context(), s.db)
		assert.ErrorContains(t, err, test.want)
		assert.NotContains(t, fmt.Sprint(err), "payload")
		assert.Equal(t, s.value(kindRecords) == before, true)
		assert.Equal(t, s.db.Engine("stock").TableOfRows(), "")
	}
}

func TestTableKindFollowsARenamedTable(t *testing.T) {
	t.Parallel()
	s := newStockTable(t, plainMovements, nil)
	s.run("ALTER TABLE SCHEMA.movement RENAME TO renamed")

	assert.Value(postgres.OpenTable[movement](t.Context(), s.db, "stock", postgres.Table{Name: s.db.In("SCHEMA.renamed"), Key: "sku", ID: "id"}))
	assert.Contains(t, open(t, admin, s.config).Engine("stock").TableOfRows(), "renamed")
}

// kindTracer fails a test for each statement that would put an error into the server's log.
type kindTracer struct{ t *testing.T }

func (kindTracer) TraceQueryStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceQueryStartData) context.Context {
	return ctx
}

func (k kindTracer) TraceQueryEnd(_ context.Context, _ *pgx.Conn, end pgx.TraceQueryEndData) {
	assert.NoError(k.t, end.Err)
}

func TestTableKindNeedsNoNewGrants(t *testing.T) {
	t.Parallel()
	s := kindUnclaimed(t)
	openWith := func(grants ...string) *postgres.DB {
		role := fmt.Sprint("kind_role", schemas.Add(1))
		run(t, admin, fmt.Sprintf("CREATE ROLE %s LOGIN; GRANT USAGE ON SCHEMA %q TO %[1]s", role, s.config.Schema))
		for _, grant := range slices.Concat(grants, []string{"SELECT ON SCHEMA.schema_version"}) {
			s.run("GRANT " + grant + " TO " + role)
		}

		return open(t, newPool(t, server.ConnString("postgres"), func(c *pgxpool.Config) {
			c.ConnConfig.User = role
			c.ConnConfig.Tracer = kindTracer{t}
		}), s.config)
	}

	forRecords := openWith("ALL ON SCHEMA.record, SCHEMA.view_row, SCHEMA.movement", "USAGE ON SCHEMA.fence")
	assert.Value(openMovements(t.Context(), forRecords))

	assert.Contains(t, openWith("SELECT ON SCHEMA.record").Engine("stock").TableOfRows(), "movement")
	openWith("SELECT (kind, key, behind, since, refusal) ON SCHEMA.record")
	openWith("ALL ON SCHEMA.log, SCHEMA.entry, SCHEMA.mark, SCHEMA.log_view, SCHEMA.left_out", "USAGE ON SCHEMA.fence")
}
