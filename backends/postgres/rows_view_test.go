package postgres_test

import (
	_ "embed"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

//go:embed rows.sql
var rowsView string

func withRowsView(t *testing.T, encoding string) (database, *postgres.DB) {
	t.Helper()

	d := newDatabase(t, encoding)
	run(t, d.pool, rowsView)

	return d, open(t, d.pool, postgres.Config{})
}

// textInRowsView stores a row, and returns its field Text as the view has it, or "NULL" if it has no data.
func (d database) textInRowsView(db *postgres.DB, id int, body string) string {
	d.t.Helper()

	assert.Must(d.t, db.Kind("odd").Put(d.t.Context(), "k", []durable.StoredRow{{ID: fmt.Sprint(id), Body: []byte(body)}}))

	return d.value(fmt.Sprintf(`SELECT CASE WHEN data IS NULL THEN 'NULL' ELSE coalesce(data ->> 'Text', '') END
		FROM goferry_rows WHERE id = '%d'`, id))
}

func TestRowsViewHasTheRowsOfAnOutboxInOrder(t *testing.T) {
	t.Parallel()

	config := newSchema(t)
	db := open(t, admin, config)

	schema := pgx.Identifier{config.Schema}.Sanitize() + "."
	inSchema := strings.NewReplacer("goferry.", schema, "goferry_rows", schema+"goferry_rows", "goferry_states", schema+"goferry_states").Replace
	run(t, admin, inSchema(rowsView))

	number := func(n int, _ string) (int, int, error) { return n + 1, n + 1, nil }
	write := outbox.New(func(id string) string { return id }, number, outbox.Config{})
	names := []string{"z", "", `'"\u0000%`, "é😀\n", "NULL"}
	ids := slices.DeleteFunc(slices.Clone(names), func(id string) bool { return id == "" }) // An outbox refuses it.

	var want []string
	for _, key := range names {
		assert.Value(write.Provide(outbox.OnEngine[int](db.Kind("numbers"))).Call(t.Context(), key, ids))

		for i, id := range ids {
			want = append(want, fmt.Sprintf("numbers,%s,%s,%d", key, id, i+1))
		}
	}

	var got []string
	query := inSchema("SELECT array_agg(concat_ws(',', kind, key, id, data) ORDER BY seq) FROM goferry_rows")
	assert.Must(t, admin.QueryRow(t.Context(), query).Scan(&got))
	assert.EqualSlices(t, got, want)
}

func TestRowsViewTakesAnyBody(t *testing.T) {
	t.Parallel()

	nested := func(levels int) string {
		return `{"Text":"deep","Extra":` + strings.Repeat("[", levels) + strings.Repeat("]", levels) + "}"
	}
	tests := []struct{ body, want string }{
		{`{"Text":"é€😀\"\u003c\ud7ff"}`, "é€😀\"<\ud7ff"},
		{`{"Text":"a\u0000b"}`, "a\uFFFDb"},
		{`{"Text":"\\u0000\\\u0000"}`, "\\u0000\\\uFFFD"},
		{`{"Text":"\uDC00"}`, "\uFFFD"},
		{`{"Text":"\ud83d\ud83d\ude00\ude00\\ud83d\ude00"}`, "\uFFFD😀\uFFFD\\ud83d\uFFFD"},
		{`{"\u0000":1,"Text":"other"}`, "other"},
		{`{"Text":1e999999}`, "1e999999"},
		{`null`, ""},
		{nested(9990), "deep"},
		{nested(200_000), "NULL"},
		{"{\"Text\":\"\xff\"}", "NULL"},
		{"{\"Text\":\"\xed\xa0\x80\"}", "NULL"},
		{`{"Text":"\ud8zz"}`, "NULL"},
		{`{"Text":`, "NULL"},
		{"1\x00binary", "NULL"},
		{"", "NULL"},
	}

	d, db := withRowsView(t, "UTF8")
	for i, test := range tests {
		if got := d.textInRowsView(db, i, test.body); got != test.want {
			t.Errorf("%.50q: got %q, want %q", test.body, got, test.want)
		}
	}
}

func TestAHarmlessSQLView_RowsViewInOtherEncodings(t *testing.T) {
	t.Parallel()

	texts := []string{`\u003c\\`, "é", "日", "\u0080", `\ud83d\ude00`, `\u0000`, `\ud800`, "\xff"}
	tests := map[string]string{
		"LATIN1":       "<\\ é NULL \u0080 NULL NULL NULL NULL",
		"EUC_JIS_2004": "<\\ é 日 NULL NULL NULL NULL NULL",
		"SQL_ASCII":    "<\\ é 日 \u0080 NULL NULL NULL NULL",
	}

	for encoding, want := range tests {
		t.Run(encoding, func(t *testing.T) {
			t.Parallel()

			d, db := withRowsView(t, encoding)

			var got []string
			for i, text := range texts {
				got = append(got, d.textInRowsView(db, i, `{"Text":"`+text+`"}`))
			}
			assert.Equal(t, strings.Join(got, " "), want)
		})
	}
}

func TestRowsViewUsesIndexes(t *testing.T) {
	t.Parallel()

	d, _ := withRowsView(t, "UTF8")
	run(t, d.pool, `INSERT INTO goferry.view_row SELECT 'notes', n / 200, n, n, '{}' FROM generate_series(1, 10000) AS n; ANALYZE goferry.view_row`)

	wantPlan := func(clauses, with, without string) {
		t.Helper()

		plan := d.value("EXPLAIN (FORMAT YAML) SELECT * FROM goferry_rows WHERE kind = 'notes' AND key = '7' " + clauses)
		if !strings.Contains(plan, with) || strings.Contains(plan, without) {
			t.Errorf("%s: got the plan\n%s\nwant %s and no %s", clauses, plan, with, without)
		}
	}

	wantPlan("ORDER BY seq DESC LIMIT 5", "view_row_pkey", "Seq Scan")

	run(t, d.pool, "CREATE INDEX ON goferry.view_row (kind, key, seq) WHERE seq > 0")
	wantPlan("ORDER BY seq DESC LIMIT 5", "Backward", "Sort")
	wantPlan("AND id = '1400'", "view_row_pkey", "Seq Scan")
}

// The first dump is older than the view, and the application has a view of its own on top of that.
func TestAHarmlessSQLView_RowsViewBlocksNoRestoreOrMigration(t *testing.T) {
	t.Parallel()

	const ids = "SELECT string_agg(id || data, ' ' ORDER BY seq) FROM report"

	d := newDatabase(t, "UTF8")
	put := func(id string) {
		db := open(t, d.pool, postgres.Config{})
		assert.Must(t, db.Kind("notes").Put(t.Context(), "k", []durable.StoredRow{{ID: id, Body: []byte("{}")}}))
		assert.Must(t, db.Close())
	}

	put("kept")
	assert.Must(t, d.shell(fromManual(t, "pg_dump")))
	put("lost")

	run(t, d.pool, rowsView+"CREATE VIEW report AS SELECT * FROM goferry_rows")
	run(t, d.pool, rowsView)

	assert.Must(t, d.shell(fromManual(t, restoreInPlace)))
	run(t, d.pool, `ALTER TABLE goferry.view_row ALTER seq TYPE bigint, ALTER body TYPE bytea`)
	assert.Must(t, postgres.Migrate(t.Context(), d.pool, postgres.Config{}))

	put("new")
	assert.Equal(t, d.value(ids), "kept{} new{}")

	assert.Must(t, d.shell(fromManual(t, "pg_dump")))
	assert.Must(t, d.shell(carelessRestore))
	assert.Equal(t, d.value(ids), "kept{} new{}")
}
