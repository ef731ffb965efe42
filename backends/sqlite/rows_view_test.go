package sqlite_test

import (
	"database/sql"
	_ "embed"
	"fmt"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

//go:embed rows.sql
var rowsView string

// withRowsView returns a store, and a read-only connection to it that has the view.
func withRowsView(t *testing.T, path string) (*sqlite.DB, *sql.DB) {
	t.Helper()
	db := open(t, path, sqlite.Config{})

	reader := assert.Value(sql.Open("sqlite", "file:"+path+"?mode=ro"))
	t.Cleanup(func() { assert.NoError(t, reader.Close()) })
	reader.SetMaxOpenConns(1) // The view belongs to its connection.
	run(t, reader, rowsView)

	return db, reader
}

func TestRowsViewHasTheRowsOfAnOutboxInOrder(t *testing.T) {
	t.Parallel()
	db, reader := withRowsView(t, newFile(t))
	run(t, reader, rowsView) // It can be repeated.

	number := func(n int, _ string) (int, int, error) { return n + 1, n + 1, nil }
	write := outbox.New(func(id string) string { return id }, number, outbox.Config{})
	ids := []string{"z", `'"\u0000%`, "é😀\n", "a\x00b", "007"}

	var want []string
	for _, key := range append([]string{"\xff", ""}, ids...) {
		assert.Value(write.Provide(outbox.OnEngine[int](db.Kind("numbers"))).Call(t.Context(), key, ids))

		for i, id := range ids {
			want = append(want, fmt.Sprintf("numbers,%s,%s,%d", key, id, i+1))
		}
	}

	rows := assert.Value(reader.Query("SELECT kind, key, id, data FROM goferry_rows ORDER BY seq"))
	defer rows.Close()

	var got []string
	for rows.Next() {
		var kind, key, id, data string
		assert.Must(t, rows.Scan(&kind, &key, &id, &data))
		got = append(got, strings.Join([]string{kind, key, id, data}, ","))
	}
	assert.Must(t, rows.Err())
	assert.EqualSlices(t, got, want)
}

func TestRowsViewTakesAnyBody(t *testing.T) {
	t.Parallel()

	nested := func(levels int) string {
		return `{"Text":"deep","Extra":` + strings.Repeat("[", levels-1) + strings.Repeat("]", levels-1) + "}"
	}
	tests := []struct{ body, want string }{
		{`{"Text":"é€😀\"\u003c"}`, "é€😀\"<"},
		{`{"Text":"a\u0000b"}`, "a\x00b"},
		{`{"\u0000":"\ud800","Text":"other"}`, "other"},
		{`{"Text":1e999999}`, "+Inf"},
		{"{\"Text\":\"\xff\"}", "\xff"},
		{`null`, ""},
		{nested(1000), "deep"},
		{nested(1001), "NULL"},
		{`{"Text":`, "NULL"},
		{"1\x00binary", "NULL"},
		{"\x13\x31", "NULL"}, // This is valid in SQLite's binary JSON.
		{"", "NULL"},
	}

	const query = `SELECT CASE WHEN data IS NULL THEN 'NULL' ELSE coalesce(data ->> 'Text', '') END FROM goferry_rows WHERE id = ?`

	db, reader := withRowsView(t, newFile(t))
	for i, test := range tests {
		id := fmt.Sprint(i)
		assert.Must(t, db.Kind("odd").Put(t.Context(), "k", []durable.StoredRow{{ID: id, Body: []byte(test.body)}}))

		var got string
		if err := reader.QueryRow(query, id).Scan(&got); err != nil || got != test.want {
			t.Errorf("%.50q: got %q, %v, want %q", test.body, got, err, test.want)
		}
	}
}

func TestRowsViewUsesIndexes(t *testing.T) {
	t.Parallel()

	const index = "CREATE INDEX by_seq ON row (kind, key, seq) WHERE seq > 0"
	const fewKeys = `WITH RECURSIVE numbers (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM numbers WHERE n < 10000)
		INSERT INTO row SELECT n, 'notes', n % 8, n, x'' FROM numbers; ANALYZE`

	tests := []struct{ setup, clauses, want string }{
		{"SELECT 1", "ORDER BY seq DESC LIMIT 5", "sqlite_autoindex_row_1 (kind=? AND key=?)"},
		{fewKeys, "ORDER BY seq DESC LIMIT 5", "sqlite_autoindex_row_1 (kind=? AND key=?)"},
		{index, "ORDER BY seq DESC LIMIT 5", "by_seq (kind=? AND key=? AND seq>?)"},
		{index, "AND id = 'x'", "sqlite_autoindex_row_1 (kind=? AND key=? AND id=?)"},
	}

	for _, test := range tests {
		path := newFile(t)
		_, reader := withRowsView(t, path)
		run(t, rawFile(t, path), test.setup)
		run(t, reader, "SELECT * FROM goferry_rows") // EXPLAIN alone would not notice a new index.

		var plan string
		query := "EXPLAIN QUERY PLAN SELECT * FROM goferry_rows WHERE kind = 'notes' AND key = 'k' " + test.clauses
		assert.Must(t, reader.QueryRow(query).Scan(new(int), new(int), new(int), &plan))
		assert.Equal(t, plan, "SEARCH row USING INDEX "+test.want)
	}
}
