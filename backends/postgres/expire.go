package postgres

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
)

var _ durable.SummaryLister = engine{}

// summariesAtOnce is the page size of ListSummaries.
const summariesAtOnce = 1000

// summariesSQL takes the kind, the first key and the size of the page. Each ORDER BY pos makes the planner use the
// primary key of the table entry.
const summariesSQL = `
SELECT key, first, len, coalesce(oldest.pos, 0), coalesce(oldest.id, ''), oldest.body, oldest.pos IS NOT NULL,
	(SELECT substr(body, 1, 32) FROM SCHEMA.entry WHERE entry.log = log.id AND pos >= first ORDER BY pos LIMIT 1),
	(SELECT substr(body, 1, 32) FROM SCHEMA.entry WHERE entry.log = log.id AND pos >= greatest(first, len - 1) ORDER BY pos LIMIT 1)
FROM SCHEMA.log LEFT JOIN LATERAL (SELECT * FROM SCHEMA.entry WHERE entry.log = log.id AND pos < first ORDER BY pos LIMIT 1) AS oldest ON true
WHERE kind = $1::text AND key >= $2::text ORDER BY key LIMIT $3::int`

func (e engine) ListSummaries(ctx context.Context, from string) (logs []durable.LogSummary, next string, err error) {
	columns := func(l *durable.LogSummary) []any {
		return []any{
			&l.Key, &l.First, &l.Len,
			&l.Oldest.Pos, &l.Oldest.ID, &l.Oldest.Body, &l.Oldest.Trimmed,
			&l.FirstBody, &l.LastBody,
		}
	}

	logs, err = queryRows(ctx, e, columns, e.sql.summaries, from, summariesAtOnce)
	if len(logs) == summariesAtOnce {
		next = keyAfter(logs[len(logs)-1].Key)
	}
	return logs, next, err
}

// Now implements [durable.Clock].
func (e engine) Now(ctx context.Context) (now time.Time, err error) {
	scanNow := func(rows pgx.Rows) error { return rows.Scan(&now) }
	_, err = e.query(ctx, statement{sql: "SELECT clock_timestamp()", each: scanNow})
	return now, classify(ctx, err)
}

// expireSQL takes the kind, the key, the offset and ID of the last entry to expire, the offsets and the new bodies of
// all entries to expire, and whether the transaction has locked the log. It returns no row for a conflict. Otherwise it
// returns the name of a view that still needs one of these entries, in which case it changes nothing, or an empty name.
const expireSQL = `
WITH held AS MATERIALIZED (
	SELECT id, first FROM SCHEMA.log WHERE kind = $1::text AND key = $2::text AND len - 1 > $3::bigint AND ($7::bool OR first > $3::bigint)
	AND $4::text = (SELECT id FROM SCHEMA.entry WHERE entry.log = log.id AND pos BETWEEN $3::bigint AND $3::bigint ORDER BY pos LIMIT 1)
), slowest AS MATERIALIZED (` + slowestView + `
), cut AS MATERIALIZED (
	SELECT id, first, name AS lacking FROM held LEFT JOIN slowest ON greatest(first, until) <= $3::bigint
), expiring AS MATERIALIZED (
	SELECT at, ($6::bytea[])[array_position($5::bigint[], pos)] AS body FROM cut, LATERAL (
		SELECT ctid AS at, pos FROM SCHEMA.entry WHERE log = cut.id AND pos BETWEEN ($5::bigint[])[1] AND $3::bigint ORDER BY pos
	) AS entry WHERE lacking IS NULL
), forgotten AS (
	DELETE FROM SCHEMA.entry WHERE ctid = ANY (ARRAY(SELECT at FROM expiring WHERE body = ''))
), stamped AS (
	UPDATE SCHEMA.entry SET body = ($6::bytea[])[array_position($5::bigint[], pos)] WHERE ctid = ANY (ARRAY(SELECT at FROM expiring WHERE body <> ''))
), advanced AS (
	UPDATE SCHEMA.log SET first = $3::bigint + 1 WHERE id = (SELECT id FROM cut WHERE lacking IS NULL AND first <= $3::bigint)
)
SELECT coalesce(lacking, '') FROM cut`

// ExpireLog gives entries their new bodies, and deletes the ones whose new body is empty, which forgets their IDs.
//
// If it only deletes entries that are already trimmed, it does not lock the log, and so delays no commit. Otherwise it
// takes the same locks as TrimLog. Replacing the body of a trimmed entry needs these locks too: an UPDATE writes a new
// version of the table row, which a concurrent deletion of the log could miss.
func (e engine) ExpireLog(ctx context.Context, key string, entries []durable.StoredEntry) (lacking string, err error) {
	last := entries[len(entries)-1]
	if err := e.check(key, last.ID); err != nil {
		return "", classify(ctx, err)
	}

	offsets := make([]int64, len(entries))
	bodies := make([][]byte, len(entries))
	needsLocks := false
	for i, entry := range entries {
		offsets[i] = entry.Pos
		bodies[i] = nonNilCopy(entry.Body)
		if !entry.Trimmed || len(entry.Body) > 0 {
			needsLocks = true
		}
	}

	var locks []statement
	if needsLocks {
		locks = []statement{{sql: e.sql.lockViews}, {sql: e.sql.lockLog, args: []any{e.kind, key}}}
	}

	found := false
	args := []any{e.kind, key, last.Pos, last.ID, offsets, bodies, needsLocks}
	expire := statement{e.sql.expire, args, func(rows pgx.Rows) error {
		found = true
		return rows.Scan(&lacking)
	}}

	err = e.transact(ctx, append(locks, expire)...)
	if err == nil && !found {
		return "", &backends.Error{Class: backends.ErrConflict}
	}
	return lacking, classify(ctx, err)
}
