package postgres_test

import (
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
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
		fence = must(logs.RestoreLog(t.Context(), "k", fence, part))
		must(logs.Identities(t.Context(), "k", from, from+page))
	}
	for from := int64(0); from < length; {
		ids := must(logs.Identities(t.Context(), "k", from, length))
		from = ids[len(ids)-1].Pos + 1
	}
	run(t, db.Pool(), "SELECT pg_stat_force_next_flush()")
	var read int
	err := db.Pool().QueryRow(t.Context(), db.In("SELECT seq_tup_read + idx_tup_fetch FROM pg_stat_user_tables WHERE relid = 'SCHEMA.entry'::regclass")).Scan(&read)
	if err != nil || read < length || read > 5*length {
		t.Errorf("read %d rows, %v, want a small multiple of %d", read, err, length)
	}
}
