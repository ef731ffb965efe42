package sheets

import (
	"context"
	"maps"
	"slices"

	"github.com/goferry/goferry/backends/sheets/internal/ecma"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// importRows is how many rows of a visible table are imported in one commit, if they fit.
const importRows = 1000

// importChunk copies those rows of a visible table that are not in the canonical one yet, as many
// as fit one commit. It looks at all rows each time, because people may insert and move rows
// meanwhile. When none is left it completes the import, unless the response shows that somebody has
// just added one.
func (q *Queue) importChunk(ctx context.Context, v *view, t Table, m migration) error {
	if v.tab == nil {
		return &Error{Code: CodeSheetNotFound, Sheet: m.Projection, Detail: "the visible sheet is gone before the import was completed"}
	}
	to, from, err := q.twoTables(ctx, v, t.Key, grid.Formats)
	if err == nil {
		from.adopting = true
		t.Columns = slices.Sorted(maps.Keys(to.columns)) // The configuration may have changed since the import began.
		err = adoptable(from.tab, t.Key, t.Columns)
	}
	copied := 0
	switch {
	case err != nil:
		return err
	case to.drift != "":
		return &Error{Code: CodeSchemaDrift, Sheet: m.Canonical, Detail: to.drift}
	case from.tab.Width(1) == 0: // A blank sheet.
	case from.drift != "":
		return &Error{Code: CodeSchemaDrift, Sheet: v.tab.Title, Detail: from.drift}
	default:
		if copied, err = copyRows(&m, t, from, to); err != nil {
			return err
		}
	}
	ch, late := change{tables: []*table{to}}, false
	if copied == 0 {
		m.Status = completed
		ch.look = []string{grid.RowRange(v.tab.Title, 1), grid.ColumnRange(v.tab.Title, from.columns[t.Key], 1, 0)}
		ch.seen = func(view *grid.View) { late = view == nil || to.lacksRows(view.Tabs[v.tab.Title]) }
	}
	ch.meta = m.text()
	st, err := q.commit(ctx, v.st, ch)
	if err != nil {
		return q.whyRefused(ctx, v, err)
	}
	if late { // The import goes on. No transaction has changed the table yet, because this commit is the next one.
		m.Status = importing
		_, err = q.commit(ctx, st, change{meta: m.text()})
	}
	return err
}

// text returns the row of the meta sheet that holds m.
func (m migration) text() map[string]string {
	return map[string]string{migrationKey + m.Logical: jsonText(m)}
}

// lacksRows reports whether a view of a visible sheet, of its header and its keys, shows a row that t
// does not have, or something that an import refuses.
func (t *table) lacksRows(tab *grid.Tab) bool {
	if tab == nil || tab.Width(1) == 0 {
		return false
	}
	shown := newTable(tableRef{keyHeader: t.keyHeader, visible: true}, tab)
	return shown.drift != "" || slices.ContainsFunc(shown.order, func(row *tableRow) bool { return t.rows[row.key] == nil })
}

// copyRows copies rows, as many as fit one commit, and returns their number. Rows without a key stay
// where they are, in the visible sheet.
func copyRows(m *migration, t Table, from, to *table) (copied int, err error) {
	weight := overhead
	for _, row := range from.order {
		refuse := func(detail string) (int, error) {
			return 0, &Error{Code: CodeSchemaDrift, Sheet: from.tab.Title, Row: row.at, Detail: detail}
		}
		if to.rows[row.key] != nil {
			continue
		}
		fields, problem := from.fieldsAt(row.at, t.header())
		version := fields[versionHeader]
		_, versioned := ecma.Finite(version)
		switch {
		case problem != "":
			return refuse(problem)
		case version != nil && !versioned:
			return refuse(versionHeader + " is not a number")
		}
		weight += encodedSize(slices.Collect(maps.Values(fields))) + 400
		if weight > maxRequest && copied > 0 || copied == importRows {
			break
		}
		if version == nil {
			fields[versionHeader] = 1.0
			m.Versions++
		}
		to.insert(row.key, fields)
		copied++
	}
	return copied, nil
}
