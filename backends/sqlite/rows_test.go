package sqlite_test

import (
	"fmt"
	"math"
	"testing"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/outboxtest"
	"github.com/goferry/goferry/internal/stable/rowstore"
)

func TestPagesAndExpiry(t *testing.T) {
	t.Parallel()

	for _, indexed := range []bool{false, true} {
		t.Run(fmt.Sprint("indexed=", indexed), func(t *testing.T) {
			db := open(t, newFile(t), sqlite.Config{})
			pager := db.Kind("test").(rowstore.Pager)
			if indexed {
				assert.Must(t, pager.IndexRows(t.Context()))
			}

			assert.Equal(t, assert.Value(pager.RowsIndexed(t.Context())), indexed)
			outboxtest.RowsOnEngines(t, 5, db.Kind)
			outboxtest.Survey(t, db.Kind("survey"))
		})
	}
}

func TestRemoveUnchangedSparesARowWithAReusedSeq(t *testing.T) {
	t.Parallel()

	ctx, db := t.Context(), open(t, newFile(t), sqlite.Config{})
	seen := []rowstore.Row{{Key: "k", ID: "a", Seq: 1, Body: []byte("1")}}

	for _, later := range []struct{ kind, key, id, body string }{
		{"other", "k", "a", "1"},
		{"test", "other", "a", "1"},
		{"test", "k", "other", "1"},
		{"test", "k", "a", ""},
	} {
		assert.Must(t, db.Kind(later.kind).Put(ctx, later.key, []durable.StoredRow{{ID: later.id, Body: []byte(later.body)}}))
		assert.Equal(t, assert.Value(db.Kind("test").(rowstore.Pager).RemoveUnchanged(ctx, seen)), 0)

		pager := db.Kind(later.kind).(rowstore.Pager)
		assert.Equal(t, assert.Value(pager.CountRows(ctx, later.key)), 1)

		rows := assert.Value(pager.PageRows(ctx, later.key, rowstore.Range{From: 1, To: math.MaxInt64}))
		assert.Equal(t, rows[0].Seq, 1)
		assert.Equal(t, assert.Value(pager.RemoveUnchanged(ctx, rows)), 1)
	}
}
