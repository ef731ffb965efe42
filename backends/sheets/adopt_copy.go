package sheets

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// importRows is how many rows of a visible table are imported in one commit, if they fit.
const importRows = 1000

// adoption is what one call of [Queue.Initialize] remembers between the commits of an import, so that
// it need not read both sheets for each.
type adoption struct {
	sheet *table      // the visible sheet as it was inspected, or nil if it has to be read
	rows  []*tableRow // its rows that the table may lack
	// lastRow is the last row of the canonical sheet that has been read, and lastKey its key.
	lastRow int
	lastKey any
}

// begin inspects the visible sheet of a table that has no canonical one yet.
func (a *adoption) begin(ctx context.Context, q *Queue, t Table) error {
	tab, err := q.readSheet(ctx, t.Name, grid.Formats)
	if err != nil {
		return err
	}

	sheet := newTable(tableRef{name: t.Name, keyHeader: t.Key, visible: true}, tab)
	sheet.types, sheet.adopting = t.Types, true
	if err := inspect(t, sheet); err != nil {
		return err
	}
	if err := requirePolicy(t.Edits, sheet); err != nil {
		return err
	}
	*a = adoption{sheet: sheet, rows: sheet.order, lastRow: 1, lastKey: t.Key}
	return nil
}

// readBoth reads and inspects the visible sheet, and returns the whole canonical one.
func (a *adoption) readBoth(ctx context.Context, q *Queue, v *view, t Table) (*table, error) {
	to, from, err := q.twoTables(ctx, v, t.Key, grid.Formats)
	if err != nil {
		return nil, err
	}

	from.adopting = true
	if err := inspect(t.withColumnsOf(to), from); err != nil {
		return nil, err
	}
	if err := requirePolicy(cmp.Or(t.Edits, v.edits), from); err != nil {
		return nil, err
	}
	*a = adoption{sheet: from, rows: from.order}
	return to, nil
}

// requirePolicy refuses to adopt people's rows until the program says what happens to their later edits.
func requirePolicy(policy EditPolicy, sheet *table) error {
	if policy != "" || len(sheet.order) == 0 {
		return nil
	}

	return &Error{Code: CodeConfiguration, Sheet: sheet.tab.Title, Detail: "the sheet already has rows, so set Table.Edits: " +
		"ImportEdits (sheetsq init -edits import) keeps what people type there from now on, " +
		"and OverwriteEdits (-edits overwrite) lets each sync erase it"}
}

// readNew returns the keys that the canonical sheet has gained since it was last read, whoever has
// imported them. It returns nil if both sheets have to be read.
func (a *adoption) readNew(ctx context.Context, q *Queue, v *view, t Table) (*table, error) {
	if len(a.rows) == 0 {
		return nil, nil
	}

	title := v.sheets.Canonical
	width := v.tabs.Tabs[title].Cols
	view, err := q.readAt(ctx, v.st, []string{grid.RowRange(title, 1), grid.Rows(title, a.lastRow, 0, width)})
	if grid.Rejected(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	to := newTable(tableRef{name: t.Name, title: title, keyHeader: t.Key}, view.Tabs[title])
	if to.at(a.lastRow, t.Key) != a.lastKey {
		return nil, nil // Somebody has edited the canonical sheet.
	}
	return to, nil
}

// next returns the canonical sheet, and leaves in a.rows those that it lacks. It reads the visible
// sheet again when none is left, because people may have added rows meanwhile.
func (a *adoption) next(ctx context.Context, q *Queue, v *view, t Table) (*table, error) {
	to, err := a.readNew(ctx, q, v, t)
	if err != nil {
		return nil, err
	}
	if to != nil {
		a.skipRowsOf(to)
	}

	if to == nil || len(a.rows) == 0 {
		if to, err = a.readBoth(ctx, q, v, t); err != nil {
			return nil, err
		}
		a.skipRowsOf(to)
	}
	return to, nil
}

func (a *adoption) skipRowsOf(canonical *table) {
	a.rows = slices.DeleteFunc(slices.Clone(a.rows), func(row *tableRow) bool { return canonical.rows[row.key] != nil })
	a.lastRow, a.lastKey = canonical.last, canonical.at(canonical.last, canonical.keyHeader)
}

// withColumnsOf returns t with the columns of its canonical sheet, because the configuration may have
// changed since the import began.
func (t Table) withColumnsOf(canonical *table) Table {
	columns := slices.Sorted(maps.Keys(canonical.columns))
	if len(union(columns, t.Columns)) > len(columns) {
		t.CheckEdit = nil // It would miss the new columns, which are imported later.
	}
	t.Columns = columns
	return t
}

// importChunk copies rows of a visible table that are not in the canonical one yet, as many as fit
// one commit. When none is left it completes the import, unless the response shows that somebody has
// just added one.
func (q *Queue) importChunk(ctx context.Context, v *view, t Table, m migration, a *adoption) error {
	if v.tab == nil {
		return &Error{Code: CodeSheetNotFound, Sheet: m.Projection, Detail: "the visible sheet is gone before the import was completed"}
	}
	to, err := a.next(ctx, q, v, t)
	if err != nil {
		return err
	}
	if to.drift != "" {
		*a = adoption{}
		return &Error{Code: CodeSchemaDrift, Sheet: m.Canonical, Detail: to.drift}
	}

	from := a.sheet
	copied, err := copyRows(&m, t.withColumnsOf(to), from, a.rows, to)
	if err != nil {
		return err
	}
	ch, late := change{tables: []*table{to}}, false
	if copied == 0 {
		m.Status = completed
		ch.readBack = []string{grid.RowRange(v.tab.Title, 1), grid.ColumnRange(v.tab.Title, from.columns[t.Key], 1, 0)}
		ch.onReadBack = func(view *grid.View) { late = view == nil || to.lacksRows(view.Tabs[v.tab.Title]) }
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

// copyRows copies rows of from, as many as fit one commit, and returns their number. Rows without a
// key stay where they are, in the visible sheet.
func copyRows(m *migration, t Table, from *table, rows []*tableRow, to *table) (copied int, err error) {
	weight := overhead
	for _, row := range rows {
		fields, problem := from.fieldsAt(row.at, t.header())
		if problem != "" { // In a column that another process has configured, and that was not inspected.
			return 0, &Error{Code: CodeSchemaDrift, Sheet: from.tab.Title, Row: row.at, Detail: problem}
		}
		weight += encodedSize(slices.Collect(maps.Values(fields))) + 400
		if weight > maxRequest && copied > 0 || copied == importRows {
			break
		}
		if fields[versionHeader] == nil {
			fields[versionHeader] = 1.0
			m.Versions++
		}
		to.insert(row.key, fields)
		copied++
	}
	return copied, nil
}
