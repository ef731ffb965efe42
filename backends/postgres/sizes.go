package postgres

// This file keeps large entries and states from filling the memory of a process that runs retention.

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/stable/hint"
)

var (
	_ hint.PrefixReader[durable.StoredEntry] = engine{}
	_ hint.Sizer                             = engine{}
)

// EntryPrefixes implements [hint.PrefixReader].
func (e engine) EntryPrefixes(ctx context.Context, key string, from, to int64) ([]durable.StoredEntry, error) {
	return e.readPage(ctx, e.prefixReads, key, from, to)
}

// visitSizesSQL takes the kind and the keys. The server finds the length of a large value without fetching it.
const visitSizesSQL = `
SELECT op.key, octet_length(state)::bigint + coalesce(
	(SELECT octet_length(body) FROM SCHEMA.entry WHERE entry.log = log.id AND pos >= len - 1 ORDER BY pos LIMIT 1), 0)
FROM (SELECT $1::text AS kind, unnest($2::text[]) AS key) AS op, LATERAL (` + logOfOp + `) AS log`

// VisitSizes implements [hint.Sizer].
func (e engine) VisitSizes(ctx context.Context, keys []string) (map[string]int64, error) {
	if err := e.check(keys...); err != nil {
		return nil, classify(ctx, err)
	}

	sizes := make(map[string]int64, len(keys))
	_, err := e.query(ctx, statement{e.sql.visitSizes, []any{e.kind, keys}, func(rows pgx.Rows) error {
		var key string
		var size int64
		err := rows.Scan(&key, &size)
		sizes[key] = size
		return err
	}})
	return sizes, classify(ctx, err)
}
