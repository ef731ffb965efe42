package postgres

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
)

var _ durable.Expirer = engine{}

// expireSQL takes kind, key, the offset and ID of the last entry, the offsets to forget, and the other
// offsets with their bodies. It returns no row for a conflict, and otherwise the view that lacks an entry.
var expireSQL = `
WITH held AS MATERIALIZED (
	SELECT id, first FROM SCHEMA.log WHERE kind = $1::text AND key = $2::text AND len - 1 > $3::bigint
	AND $4::text = (SELECT id FROM SCHEMA.entry WHERE entry.log = log.id AND pos BETWEEN $3::bigint AND $3::bigint ORDER BY pos LIMIT 1)
), slowest AS MATERIALIZED (` + slowestView + `
), cut AS MATERIALIZED (
	SELECT id, first, name AS lacking FROM held LEFT JOIN slowest ON greatest(first, until) <= $3::bigint
), forgotten AS (
	DELETE FROM SCHEMA.entry WHERE ` + expiring("$5") + `
), stamped AS (
	UPDATE SCHEMA.entry SET body = ($7::bytea[])[array_position($6::bigint[], pos)] WHERE ` + expiring("$6") + `
), advanced AS (
	UPDATE SCHEMA.log SET first = $3::bigint + 1 WHERE id = (SELECT id FROM cut WHERE lacking IS NULL AND first <= $3::bigint)
)
SELECT coalesce(lacking, '') FROM cut`

// expiring is like entriesOf, for an array of offsets. It selects nothing if a view lacks an entry.
func expiring(offsets string) string {
	return `ctid = ANY (ARRAY(SELECT entry.at FROM cut, unnest(` + offsets + `::bigint[]) AS given (n),
		LATERAL (SELECT ctid AS at FROM SCHEMA.entry WHERE log = cut.id AND pos BETWEEN n AND n ORDER BY pos LIMIT 1) AS entry WHERE lacking IS NULL))`
}

// ExpireLog takes the locks of TrimLog.
func (e engine) ExpireLog(ctx context.Context, key string, entries []durable.StoredEntry) (lacking string, err error) {
	var forgotten, stamped []int64
	var bodies [][]byte
	for _, entry := range entries {
		if len(entry.Body) == 0 {
			forgotten = append(forgotten, entry.Pos)
		} else {
			stamped, bodies = append(stamped, entry.Pos), append(bodies, entry.Body)
		}
	}
	last, found := entries[len(entries)-1], false
	expire := statement{e.sql.expire, []any{e.kind, key, last.Pos, last.ID, orNone(forgotten), orNone(stamped), orNone(bodies)}, func(rows pgx.Rows) error {
		found = true
		return rows.Scan(&lacking)
	}}
	if err = e.check(key, last.ID); err == nil {
		err = e.transact(ctx, statement{sql: e.sql.lockViews}, statement{e.sql.lockLog, []any{e.kind, key}, func(pgx.Rows) error { return nil }}, expire)
	}
	if err == nil && !found {
		return "", &backends.Error{Class: backends.ErrConflict}
	}
	return lacking, classed(ctx, err)
}
