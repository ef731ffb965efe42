package postgres

import (
	"context"

	"github.com/goferry/goferry/internal/store/rowstore"
)

var _ rowstore.Pager = engine{}

// rowQueries has the statements that page and expire rows. They follow the rules of [queries].
type rowQueries struct {
	oldestFirst, newestFirst, count, removeUnchanged string

	// Reads of many keys.
	oldestRows, recordPrefixes, keysWithRow string
}

func newRowQueries(schema string) rowQueries {
	// Arguments: kind, key, lowest and highest seq, limit or 0, whether bodies are omitted. Every row has seq > 0, but only
	// a statement that says so can use the index of rows_index.sql. No other may: a lookup by ID would read the key's history.
	const page = `
SELECT id, seq, CASE WHEN NOT $6::bool THEN body END FROM SCHEMA.view_row
WHERE kind = $1::text AND key = $2::text AND seq > 0 AND seq BETWEEN $3::bigint AND $4::bigint`

	r := placeholdersOf(schema)
	return rowQueries{
		oldestFirst: r.Replace(page + ` ORDER BY seq LIMIT nullif($5::bigint, 0)`),
		newestFirst: r.Replace(page + ` ORDER BY seq DESC LIMIT nullif($5::bigint, 0)`),

		// Arguments: kind, keys, the most rows of a key, the longest body to return. Its length is known without fetching a large body.
		oldestRows: r.Replace(`
SELECT asked.key, id, seq, CASE WHEN octet_length(body) <= $4::int THEN body END FROM unnest($2::text[]) AS asked (key),
LATERAL (SELECT id, seq, body FROM SCHEMA.view_row WHERE kind = $1::text AND key = asked.key AND seq > 0 ORDER BY seq LIMIT $3::bigint) AS found`),

		// Arguments: kind, keys, the length of a prefix.
		recordPrefixes: r.Replace(`
SELECT asked.key, substr(body, 1, $3::int) FROM unnest($2::text[]) AS asked (key),
LATERAL (SELECT behind, body FROM SCHEMA.record WHERE kind = $1::text AND key = asked.key OFFSET 0) AS found WHERE NOT behind`),

		// Arguments: kind, keys, ids.
		keysWithRow: r.Replace(`
SELECT asked.key FROM unnest($2::text[], $3::text[]) AS asked (key, id),
LATERAL (SELECT FROM SCHEMA.view_row WHERE kind = $1::text AND key = asked.key AND id = asked.id OFFSET 0) AS found`),

		// Arguments: kind, key.
		count: r.Replace(`
SELECT count(*) FROM SCHEMA.view_row WHERE kind = $1::text AND key = $2::text`),

		// Arguments: kind; and for the rows: keys, ids, seqs, bodies. It waits for no row, so it cannot deadlock, whatever
		// the order in which others lock theirs. The store locks a row only to delete it.
		removeUnchanged: r.Replace(`
WITH held AS MATERIALIZED (
	SELECT found.* FROM unnest($2::text[], $3::text[], $4::bigint[], $5::bytea[]) AS seen (key, id, seq, body), LATERAL (
		SELECT ctid AS at, key, id FROM SCHEMA.view_row
		WHERE kind = $1::text AND key = seen.key AND id = seen.id AND seq = seen.seq AND body = coalesce(seen.body, '')
		FOR UPDATE SKIP LOCKED
	) AS found
), gone AS (
	DELETE FROM SCHEMA.view_row WHERE ` + rowsAt(`SELECT at FROM held`, `kind = $1::text AND (key, id) IN (SELECT key, id FROM held)`) + `
	RETURNING 1
)
SELECT count(*) FROM gone`),
	}
}

// PageRows implements [rowstore.Pager].
func (e engine) PageRows(ctx context.Context, key string, r rowstore.Range) ([]rowstore.Row, error) {
	if err := e.checkBundled(); err != nil {
		return nil, err
	}

	sql := e.rowSQL.oldestFirst
	if r.NewestFirst {
		sql = e.rowSQL.newestFirst
	}

	columns := func(row *rowstore.Row) []any {
		row.Key = key
		return []any{&row.ID, &row.Seq, &row.Body}
	}
	return queryRows(ctx, e, columns, sql, key, r.From, r.To, r.Limit, r.OmitBodies)
}

// CountRows implements [rowstore.Pager].
func (e engine) CountRows(ctx context.Context, key string) (int, error) {
	if err := e.checkBundled(); err != nil {
		return 0, err
	}

	counts, err := queryColumn[int](ctx, e, e.rowSQL.count, key)
	if err != nil {
		return 0, err
	}
	return counts[0], nil
}
