package postgres

import (
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/goferry/goferry/backends"
)

// viewNames aggregates rows of log_view into a JSON object that maps each view's ID to its name. For many checkpoints,
// looking the names up in that object is faster than a join.
const viewNames = `jsonb_object_agg(id, name)`

// marksSQL returns a statement that updates and returns the checkpoints of the logs that were just written. A view is
// called advancing if it runs in the commit, or has nothing to do for the new entries. The checkpoint of such a view
// advances if it was at the end of the log. All other checkpoints are flagged as behind. The statement is separate from
// the write, because only a statement that begins after the logs are locked sees their latest checkpoints.
//
// The parameters are pieces of SQL:
//
//   - with is a WITH list that defines the table log. Its columns are the number n of an operation, the id and the new
//     stored fence of its log, the log's lengths before and after the commit, and the IDs of the advancing views. A
//     checkpoint that advances takes the log's new fence as its own, since no checkpoint has had that value.
//   - live is a condition that excludes dropped views.
//   - name is an expression for the name of a checkpoint's view.
//   - rescan is a condition that selects the logs for the second scan: those that may have unchanged checkpoints.
//
// One scan finds and updates the checkpoints that change. Another returns the rest without locking them, so a commit
// does not wait for a view that is catching up.
func marksSQL(with, live, name, rescan string) string {
	const advances = `(shown = before AND view = ANY (advancing))`
	const changes = `(` + advances + ` OR NOT behind AND shown < len)`
	columns := `n, ` + name + `, fence # SALT, first, shown, missed, missed > 0 OR shown < len, ` + currentStall
	return `
WITH ` + with + `, changed AS (
	UPDATE SCHEMA.mark SET fence = CASE WHEN ` + advances + ` THEN stored ELSE fence END, behind = NOT ` + advances + ` OR ` + hasRetries + `,
		shown = CASE WHEN ` + advances + ` THEN len ELSE shown END, since = CASE WHEN ` + advances + ` THEN since ELSE now() END
	FROM log WHERE mark.log = ANY (ARRAY[id]) AND ` + live + ` AND ` + changes + `
	RETURNING ` + columns + `
)
TABLE changed UNION ALL
SELECT ` + columns + ` FROM log, LATERAL (SELECT * FROM SCHEMA.mark WHERE mark.log = id AND ` + live + ` AND NOT ` + changes + ` OFFSET 0) AS mark
WHERE ` + rescan
}

// updateMarksSQL takes the distinct kinds, the kinds and names of the advancing views (see marksSQL), and the bounds of
// each operation's slice of these views. It looks for unchanged checkpoints only in the logs that have fewer changed
// checkpoints than there are views.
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

// updateMarksOfOneSQL runs after appendOne. It takes the kind, the names of the advancing views (see marksSQL), and the
// offset of the entry. Its WITH query log has a row for each view instead of each operation, which makes the statement
// quicker to start.
var updateMarksOfOneSQL = marksSQL(`log (n, id, stored, before, len, advancing, of_view, name) AS MATERIALIZED (
	SELECT 1::bigint, (current_setting('goferry.stored')::bigint[])[1], (current_setting('goferry.stored')::bigint[])[2], $3::bigint, $3::bigint + 1,
		CASE WHEN name = ANY ($2::text[]) THEN ARRAY[id] ELSE '{}' END, id, name
	FROM SCHEMA.log_view WHERE kind = $1::text AND name IS NOT NULL
)`, `view = of_view`, `name`, `true`)

// markCollector collects the checkpoints that a statement returns, with few allocations. The statement's logs mostly
// have the same views. So their checkpoints share one string per view name, and each log's slice is allocated at the
// largest size seen so far.
type markCollector struct {
	names    map[string]string // Interns the names of views.
	maxMarks int               // The most checkpoints that a log has had so far.
}

// add appends mark to marks with the name of its view, unless the name is NULL because the view was dropped.
func (c *markCollector) add(marks []backends.Mark, name pgtype.DriverBytes, mark backends.Mark) []backends.Mark {
	if name == nil {
		return marks
	}

	if c.names == nil {
		c.names = map[string]string{}
	}
	mark.View = c.names[string(name)]
	if mark.View == "" {
		mark.View = string(name)
		c.names[mark.View] = mark.View
	}

	c.maxMarks = max(c.maxMarks, len(marks)+1)
	marks = slices.Grow(marks, c.maxMarks-len(marks))
	return append(marks, mark)
}

// scanMarks returns a function that adds a row of updateMarks or updateMarksOfOne to the marks of its operation.
func scanMarks(ops []*logOp) func(pgx.Rows) error {
	var collector markCollector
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
		op.marks = collector.add(op.marks, row.name, row.Mark)
		return nil
	}
}

// updateMarksArgs returns the arguments of updateMarks. The advancing views (see marksSQL) of all operations are
// concatenated, and consecutive operations with the same views share one slice of that list.
func updateMarksArgs(ops []*logOp, kinds []string) []any {
	viewKinds := []string{}
	names := []string{}
	starts := make([]int32, len(ops))
	ends := make([]int32, len(ops))

	for i, op := range ops {
		if i > 0 && op.advancesSameViews(ops[i-1]) {
			starts[i] = starts[i-1]
		} else {
			starts[i] = int32(len(names) + 1)
			for _, name := range slices.Concat(op.views, op.hints.Idle) {
				viewKinds = append(viewKinds, op.kind)
				names = append(names, name)
			}
		}
		ends[i] = int32(len(names))
	}
	return []any{distinct(kinds), viewKinds, names, starts, ends}
}

// advancesSameViews reports whether op and other may advance the checkpoints of the same views.
func (op *logOp) advancesSameViews(other *logOp) bool {
	return op.kind == other.kind && slices.Equal(op.views, other.views) && slices.Equal(op.hints.Idle, other.hints.Idle)
}
