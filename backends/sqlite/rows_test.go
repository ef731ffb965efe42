package sqlite_test

import (
	"context"
	"fmt"
	"math"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/rowstore"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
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

func TestAnExpiryRewritesRecordsTogether(t *testing.T) {
	t.Parallel()

	const keys = 40
	ctx, db := t.Context(), open(t, newFile(t), sqlite.Config{})
	engine := db.Kind("test")
	for key := range keys {
		assert.Value(engine.Commit(ctx, fmt.Sprint(key), 0, durable.StoredRecord{Body: []byte(outboxtest.IdleRecord)}))
	}

	before := db.Stats().Transactions
	assert.Value(outbox.OnEngine[int](engine).Expire(ctx, func(string, outbox.Entry[int]) bool { return true }))
	assert.Equal(t, db.Stats().Transactions-before, 1)

	for key := range keys {
		assert.Equal(t, string(assert.Value(engine.Read(ctx, fmt.Sprint(key))).Body), `{"version":1,"state":0}`)
	}
}

func TestReplaceBodiesSkipsChangedRecords(t *testing.T) {
	t.Parallel()

	type replacer interface {
		ReplaceBodies(context.Context, []rowstore.Record) error
	}
	ctx, engine := t.Context(), open(t, newFile(t), sqlite.Config{}).Kind("test")
	read := func(key string) durable.StoredRecord { return assert.Value(engine.Read(ctx, key)) }

	var records []rowstore.Record
	for _, key := range []string{"written", "deleted", "idle"} {
		stored := assert.Value(engine.Commit(ctx, key, 0, durable.StoredRecord{Body: []byte("old")}))
		records = append(records, rowstore.Record{Key: key, Fence: uint64(stored.Fence), Body: []byte("replaced")})
	}
	idle := read("idle")
	assert.Value(engine.Commit(ctx, "written", read("written").Fence, durable.StoredRecord{Body: []byte("newer")}))
	assert.Must(t, engine.Delete(ctx, "deleted", read("deleted").Fence))

	assert.Must(t, engine.(replacer).ReplaceBodies(ctx, records))

	assert.Equal(t, string(read("written").Body), "newer")
	assert.Equal(t, read("deleted").Fence, 0)
	assert.Equal(t, string(read("idle").Body), "replaced")
	assert.ErrorIs(t, assert.Err(engine.Commit(ctx, "idle", idle.Fence, idle)), backends.ErrConflict)
}
