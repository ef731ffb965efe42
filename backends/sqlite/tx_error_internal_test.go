package sqlite

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends/durable"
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
		"SELECT ?":              "converting driver.Value type string",
		"SELECT nullif(?1, ?1)": "converting NULL to int is unsupported",
		"SELECT 1 FROM words WHERE words MATCH '*' || ?": "unknown special query",
		"SELECT ? FROM nowhere":                          "no such table: nowhere (1)",
	} {
		var original error
		view := func(ctx context.Context, tx any) error {
			original = queryNumber(ctx, tx.(*Tx), query, "(a) secret")
			return original
		}

		_, _, err := e.CommitLogWith(t.Context(), "k", 0, []byte("1"), []durable.StoredEntry{{ID: "1", Body: []byte("1")}}, "v", view)
		assert.ErrorIs(t, err, original)
		if !strings.HasSuffix(fmt.Sprint(err), want) {
			t.Errorf("got %v, want it to end with %q", err, want)
		}
	}
}

func queryNumber(ctx context.Context, tx *Tx, query, argument string) error {
	rows, err := tx.Query(ctx, query, argument)
	if err != nil {
		return err
	}
	rows.Next()
	return rows.Scan(new(int))
}
