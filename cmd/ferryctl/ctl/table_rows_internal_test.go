package ctl

import (
	"context"
	"errors"
	"path/filepath"
	"testing"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/internal/assert"
)

// pagesOnly is an engine whose keys are too long to be fetched whole.
type pagesOnly struct{ durable.Engine }

func (e pagesOnly) Unwrap() any { return e.Engine }

func (pagesOnly) Rows(context.Context, string) ([]durable.StoredRow, error) {
	return nil, errors.New("all rows were fetched")
}

func TestRowsAreShownAndCountedWithoutFetchingAll(t *testing.T) {
	t.Parallel()

	db := assert.Value(sqlite.Open(t.Context(), filepath.Join(t.TempDir(), "db"), sqlite.Config{}))
	defer db.Close()

	rows := []durable.StoredRow{{ID: "c", Body: []byte("1")}, {ID: "a", Body: []byte("2")}, {ID: "b", Body: []byte("\xff")}}
	kind := db.Kind("payments")
	assert.Must(t, kind.Put(t.Context(), "k", rows))

	withoutPages := struct{ durable.Engine }{kind}
	for _, engine := range []durable.Engine{pagesOnly{kind}, withoutPages} {
		assert.Equal(t, assert.Value(countRows(t.Context(), engine, "k")), 3)

		for limit := range 5 {
			assert.DeepEqual(t, assert.Value(readLatestRows(t.Context(), engine, "k", limit)), latestRows(rows, limit))
		}
	}
}
