package postgres

import (
	"errors"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/postgres/internal/columns"
	"github.com/goferry/goferry/backends/postgres/internal/pgerr"
	"github.com/goferry/goferry/internal/store/bundled"
)

// This file undoes a write whose triggers have changed a row that one of its steps has read: see [bundled.Checks].
//
// A statement ahead of the write notes the digests of those rows in a setting, and one behind the check for lost rows compares
// them. Both share the write's round trip. A stored row is compared with itself, and not with what the step has got, because
// its Go type may be unable to reproduce it: a NULL is read as zero, and a document may have further fields. A row that the
// write inserts is compared with its body.

var errChangedRow = errors.New("a trigger has changed a row that a step of the same batch has read, so the batch must be split")

// isChangedRow recognizes the failure of [compareRowsQuery]. The same error inside a function has a context.
func isChangedRow(pgErr *pgconn.PgError) bool {
	const invalidRowCountInLimit = "2201W"
	return pgErr.Code == invalidRowCountInLimit && pgerr.Context(pgErr) == ""
}

// noteRowsQuery returns a query that notes the digests of rows until the end of the transaction. Its arguments are their
// keys and IDs.
func noteRowsQuery(layout *columns.Layout) string {
	return `SELECT set_config('goferry.digests', ARRAY(
	SELECT ` + layout.Digest("asked.key", "asked.id") + `
	FROM unnest($1::text[], $2::text[]) WITH ORDINALITY AS asked (key, id, n) ORDER BY asked.n
)::text, true) IS NULL`
}

// compareRowsQuery returns a query that fails if one of the noted rows has changed. SQL has no RAISE, so its LIMIT is then
// negative. Its arguments are the kinds, keys and IDs of the rows, and their bodies, which are NULL unless a row is new.
//
// A row counts only if this transaction has written its record. Otherwise the operation has met a conflict, and the winner
// may well have changed the row.
func compareRowsQuery(layout *columns.Layout, schema string) string {
	expected := `CASE WHEN asked.body IS NULL THEN asked.noted ELSE ` + layout.DigestOfBody("asked.body") + ` END`

	return `SELECT /* This fails if a trigger has changed a row that a step has read. */ LIMIT (
	SELECT -count(*) FROM unnest($1::text[], $2::text[], $3::text[], $4::bytea[], current_setting('goferry.digests')::bigint[])
		AS asked (kind, key, id, body, noted)
	WHERE CASE WHEN ` + wroteAskedRecord(schema) + `
		THEN ` + layout.Digest("asked.key", "asked.id") + ` IS DISTINCT FROM ` + expected + ` END
)`
}

// rowsToCompare returns a row for each of ids. It has a body only if it is one of added.
func rowsToCompare(ids bundled.IDSet, added []durable.StoredRow) []durable.StoredRow {
	if len(ids) == 0 {
		return nil
	}

	bodies := make(map[string][]byte, len(added))
	for _, row := range added {
		bodies[row.ID] = row.Body
	}

	rows := make([]durable.StoredRow, 0, len(ids))
	for id := range ids {
		rows = append(rows, durable.StoredRow{ID: id, Body: bodies[id]})
	}
	return rows
}

// aroundThrough returns the statements that must precede the writes of ops, and those that must follow them.
func (c rowChecks) aroundThrough(ops []*throughOp) (before, after []statement) {
	after = appendChecks(nil, c, ops)

	var kinds, keys, ids []string
	var bodies [][]byte
	for _, op := range ops {
		for _, row := range op.unchanged {
			kinds = append(kinds, op.kind)
			keys = append(keys, op.key)
			ids = append(ids, row.ID)
			bodies = append(bodies, row.Body)
		}
	}
	if len(ids) == 0 {
		return nil, after
	}

	note := statement{sql: c.noteRows, args: []any{keys, ids}}
	compare := statement{sql: c.compareRows, args: []any{kinds, keys, ids, bodies}}
	return []statement{note}, append(after, compare)
}
