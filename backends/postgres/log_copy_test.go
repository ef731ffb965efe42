package postgres_test

import (
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/internal/assert"
)

// It makes the calls of ferryctl copy on a table that has no statistics yet.
func TestCopyOfATrimmedLogIsLinear(t *testing.T) {
	t.Parallel()
	const length, page = 10000, 250
	db := newDB(t, func(c *pgxpool.Config) { c.MaxConns = 1 }) // Statistics are flushed per session.
	run(t, admin, db.In("ALTER TABLE SCHEMA.entry SET (autovacuum_enabled = false)"))
	logs := db.Kind("copy").(durable.LogCopier)
	var fence backends.Fence
	for from := int64(0); from < length; from += page {
		part := durable.StoredLog{First: from + page, State: []byte{}}
		for pos := from; pos < from+page; pos++ {
			part.Found = append(part.Found, durable.StoredEntry{Pos: pos, ID: fmt.Sprint(pos), Body: []byte{}})
		}
		fence = assert.Value(logs.RestoreLog(t.Context(), "k", fence, part))
		assert.Value(logs.Identities(t.Context(), "k", from, from+page))
	}
	for from := int64(0); from < length; {
		ids := assert.Value(logs.Identities(t.Context(), "k", from, length))
		from = ids[len(ids)-1].Pos + 1
	}

	// A session reports its statistics with a delay. The deleted row shows that it has reported all earlier reads.
	run(t, db.Pool(), db.In("DELETE FROM SCHEMA.entry WHERE ctid = (SELECT ctid FROM SCHEMA.entry LIMIT 1)"))
	statistics := db.In("SELECT seq_tup_read + idx_tup_fetch, n_tup_del FROM pg_stat_user_tables WHERE relid = 'SCHEMA.entry'::regclass")
	var read, deleted int
	storetest.Until(t, "the statistics", func() bool {
		assert.Must(t, db.Pool().QueryRow(t.Context(), statistics).Scan(&read, &deleted))
		return deleted == 1
	})
	if read < length || read > 5*length {
		t.Errorf("read %d rows, want a small multiple of %d", read, length)
	}
}
