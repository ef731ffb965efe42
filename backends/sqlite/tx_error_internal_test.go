package sqlite

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/internal/assert"
)

func TestTheErrorOfAViewQuotesNoValue(t *testing.T) {
	t.Parallel()
	db, _ := openFile(t)
	e := engine{db, "test"}
	assert.Must(t, e.Register(t.Context(), "v"))
	assert.Must(t, assert.Err(db.pool().Exec("CREATE VIRTUAL TABLE words USING fts5(text)")))

	for query, want := range map[string]string{
		"SELECT json_extract('{}', ?)":            "bad JSON path",
		"SELECT 1 FROM words WHERE words MATCH ?": "fts5: syntax error",
		"SELECT ?":              "converting driver.Value type string to a int: invalid syntax",
		"SELECT nullif(?1, ?1)": "converting NULL to int is unsupported",
		"SELECT 1 FROM words WHERE words MATCH '*' || ?": "unknown special query",
		"SELECT ? FROM nowhere":                          "no such table: nowhere (1)",

		"SELECT 1 FROM words WHERE words MATCH 'NEAR(a b, ' || substr(?, 5) || ')'": "SQL logic error: expected integer",
		"SELECT 1 FROM words WHERE words MATCH 'a' AND rank MATCH ?":                "SQL logic error: parse error in rank function",
		"SELECT ?, 'secret":                 "SQL logic error: unrecognized token",
		"SELECT ? AS a 'secret'":            "SQL logic error: syntax error (1)",
		"SELECT ? AS a 4111":                "SQL logic error: syntax error (1)",
		"SELECT ? FROM WHERE":               `near "WHERE": syntax error (1)`,
		`SELECT ? || '") to a secret' AS a`: "type string to a int: invalid syntax",
		"SELECT 0, ?":                       "couldn't convert into type bool",
	} {
		var original error
		view := func(ctx context.Context, tx any) error {
			original = queryRow(ctx, tx.(*Tx), query, "(a) secret")
			return original
		}

		_, _, err := e.CommitLogWith(t.Context(), "k", 0, []byte("1"), []durable.StoredEntry{{ID: "1", Body: []byte("1")}}, storetest.TxViews("v", view))
		assert.ErrorIs(t, err, original)
		if text := fmt.Sprint(err); !strings.HasSuffix(text, want) || strings.Contains(text, "secret") {
			t.Errorf("got %v, want it to end with %q, and no value", err, want)
		}
	}
}

// queryRow scans the first column into a number, and any second one into a boolean.
func queryRow(ctx context.Context, tx *Tx, query, argument string) error {
	rows, err := tx.Query(ctx, query, argument)
	if err != nil {
		return err
	}
	columns, err := rows.Columns()
	if err != nil {
		return err
	}

	rows.Next()
	return rows.Scan([]any{new(int), new(bool)}[:len(columns)]...)
}
