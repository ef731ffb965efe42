package postgres

import (
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/goferry/goferry/backends"
)

// viewNames aggregates views into an object with their names by ID. For many marks that is faster than a join.
const viewNames = `jsonb_object_agg(id, name)`

// marksSQL returns a statement for the logs that were just written. It advances the marks of some views
// if they were at the end, flags the others as behind, and returns them all. It is separate from the
// write because only a statement that begins when the logs are locked sees their last moves.
//
// with defines the table log. That has the number n of an operation; the id and the stored fence of its
// log, with the lengths before and after it; and the IDs of the advancing views. An advanced mark takes
// that fence, which no mark has had. The condition live excludes dropped views, and name is that of a view.
//
// One scan finds and updates the marks that change. Another returns the rest, where rescan holds. Those
// are not locked, so a commit does not wait for a view that is catching up.
func marksSQL(with, live, name, rescan string) string {
	const advances = `(shown = before AND view = ANY (advancing))`
	const changes = `(` + advances + ` OR NOT behind AND shown < len)`
	columns := `n, ` + name + `, fence # SALT, first, shown, missed, missed > 0 OR shown < len, ` + stall
	return `
WITH ` + with + `, changed AS (
	UPDATE SCHEMA.mark SET fence = CASE WHEN ` + advances + ` THEN stored ELSE fence END, behind = NOT ` + advances + ` OR ` + waits + `,
		shown = CASE WHEN ` + advances + ` THEN len ELSE shown END, since = CASE WHEN ` + advances + ` THEN since ELSE now() END
	FROM log WHERE mark.log = ANY (ARRAY[id]) AND ` + live + ` AND ` + changes + `
	RETURNING ` + columns + `
)
TABLE changed UNION ALL
SELECT ` + columns + ` FROM log, LATERAL (SELECT * FROM SCHEMA.mark WHERE mark.log = id AND ` + live + ` AND NOT ` + changes + ` OFFSET 0) AS mark
WHERE ` + rescan
}

// updateMarksSQL takes the distinct kinds, the kinds and names of the advancing views, and the bounds of
// each operation's slice of those. It rescans a log that has fewer changed marks than there are views.
var updateMarksSQL = marksSQL(`views AS MATERIALIZED (
	SELECT `+viewNames+` AS names, count(name) AS named, coalesce(array_agg(id) FILTER (WHERE name IS NULL), '{}') AS dropped
	FROM SCHEMA.log_view WHERE kind = ANY ($1::text[])
), log (n, id, stored, before, len, advancing) AS MATERIALIZED (
	SELECT logs[i][1], logs[i][2], logs[i][3], logs[i][4], logs[i][5], ids[($4::int[])[logs[i][1]]:($5::int[])[logs[i][1]]]
	FROM (SELECT current_setting('goferry.stored')::bigint[], ARRAY(
		SELECT coalesce((SELECT id FROM SCHEMA.log_view WHERE kind = asked.kind AND name = asked.name), 0)
		FROM unnest($2::text[], $3::text[]) AS asked (kind, name)
	) OFFSET 0) AS written (logs, ids), generate_subscripts(logs, 1) AS i
)`,
	`view <> ALL ((SELECT dropped FROM views)::bigint[])`, `(SELECT names FROM views) ->> view::text`,
	`n <> ALL (ARRAY(SELECT n FROM changed GROUP BY n HAVING count(*) = (SELECT named FROM views)))`)

// updateMarksOfOneSQL follows appendOne, and takes the kind, the names of the advancing views, and the
// offset of the entry. Its table log has a row for each view, which is quicker to start.
var updateMarksOfOneSQL = marksSQL(`log (n, id, stored, before, len, advancing, of_view, name) AS MATERIALIZED (
	SELECT 1::bigint, (current_setting('goferry.stored')::bigint[])[1], (current_setting('goferry.stored')::bigint[])[2], $3::bigint, $3::bigint + 1,
		CASE WHEN name = ANY ($2::text[]) THEN ARRAY[id] ELSE '{}' END, id, name
	FROM SCHEMA.log_view WHERE kind = $1::text AND name IS NOT NULL
)`, `view = ANY (ARRAY[of_view])`, `name`, `true`)

// markRows collects the marks that a statement returns. Its logs mostly have the same views, so they
// share the names, and each takes one allocation.
type markRows struct {
	names map[string]string
	most  int // The most marks that a log has had.
}

// add appends mark with the name of its view, unless that is NULL because the view was dropped.
func (r *markRows) add(marks []backends.Mark, name pgtype.DriverBytes, mark backends.Mark) []backends.Mark {
	if name == nil {
		return marks
	}
	if r.names == nil {
		r.names = map[string]string{}
	}
	if mark.View = r.names[string(name)]; mark.View == "" {
		mark.View = string(name)
		r.names[mark.View] = mark.View
	}
	r.most = max(r.most, len(marks)+1)
	return append(slices.Grow(marks, r.most-len(marks)), mark)
}

// scanMarks adds a row of updateMarks to its operation.
func scanMarks(ops []*logOp) func(pgx.Rows) error {
	var all markRows
	var row struct {
		n, fence int64
		name     pgtype.DriverBytes
		backends.Mark
	}
	columns := []any{&row.n, &row.name, &row.fence, &row.First, &row.Shown, &row.Left, &row.Behind, &row.Stall}
	return func(rows pgx.Rows) error {
		if err := rows.Scan(columns...); err != nil {
			return err
		}
		op := ops[row.n-1]
		row.Fence = backends.Fence(row.fence)
		op.marks = all.add(op.marks, row.name, row.Mark)
		return nil
	}
}

// advancing returns the arguments of updateMarks. Neighbours with the same views share their slice.
func advancing(ops []*logOp, kinds []string) []any {
	owners, names, starts, ends := []string{}, []string{}, make([]int32, len(ops)), make([]int32, len(ops))
	for i, op := range ops {
		if i > 0 && op.kind == ops[i-1].kind && slices.Equal(op.views, ops[i-1].views) && slices.Equal(op.hints.Idle, ops[i-1].hints.Idle) {
			starts[i] = starts[i-1]
		} else {
			starts[i] = int32(len(names) + 1)
			for _, name := range slices.Concat(op.views, op.hints.Idle) {
				owners, names = append(owners, op.kind), append(names, name)
			}
		}
		ends[i] = int32(len(names))
	}
	return []any{distinct(kinds), owners, names, starts, ends}
}

func distinct(texts []string) []string { return slices.Compact(slices.Sorted(slices.Values(texts))) }
