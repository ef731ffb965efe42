package sheets

import (
	"cmp"
	"context"
	"errors"

	"github.com/goferry/goferry/backends/sheets/internal/fence"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// ReadCanonical returns a table's rows in sheet order, with the effects of all applied
// transactions. It always reads the spreadsheet, a large table in pages, and returns the rows as of one
// commit. Values are string, float64, bool or nil; a failing formula yields its displayed text,
// such as #REF!. Rows with a blank key are omitted. The error has [CodeSheetNotFound] if the table
// is not set up, and [CodeSchemaDrift] if two rows have the same key or a required column is
// missing.
func (q *Queue) ReadCanonical(ctx context.Context, sheet string) ([]Row, error) {
	// An old state will do, because only the title is needed before the read of the table, and that
	// shows whether it is still the right one.
	st, err := q.newest(ctx, func(st *state) bool { return st.meta.rows[mappingKey+sheet].text != "" })
	if err != nil {
		return nil, err
	}
	t, err := q.tableSince(ctx, st, sheet)
	if errors.Is(err, errLargeTable) {
		tables, err := q.ReadRows(ctx, Selection{Tables: []string{sheet}})
		return tables[sheet].Rows, err
	}
	if err != nil {
		return nil, err
	}
	return t.all(), nil
}

// tableSince reads a table with all its fields, as it was after st or later. It returns errLargeTable if that
// takes pages.
func (q *Queue) tableSince(ctx context.Context, st *state, sheet string) (t *table, err error) {
	ctx, cancel := patient(ctx)
	defer cancel()
	meta := st.meta
	err = q.settled(ctx, func(ctx context.Context) (err error) {
		t, meta, err = q.tableNow(ctx, meta, sheet)
		return err
	})
	return t, err
}

// tableNow reads a table with all its fields, from the sheet that meta names. It returns errMoved if
// that was not the newest meta sheet, and the newest one with it.
func (q *Queue) tableNow(ctx context.Context, meta *metaSheet, sheet string) (*table, *metaSheet, error) {
	sheets, invalid := meta.mapping(sheet)
	switch {
	case invalid != nil:
		return nil, meta, invalid
	case sheets == nil:
		return nil, meta, &Error{Code: CodeSheetNotFound, Sheet: sheet, Detail: "the table is not set up"}
	case q.knownLarge(sheets.Canonical):
		return nil, meta, errLargeTable
	}
	view, err := q.client.Read(ctx, fence.Range(), metaRange, grid.RowRange(queueTitle, 1), unpaged(sheets.Canonical))
	if grid.Rejected(err) {
		tabs, err := q.tabs(ctx, sheets.Canonical)
		if err == nil && tabs.Tabs[sheets.Canonical] == nil {
			err = &Error{Code: CodeSheetNotFound, Sheet: sheets.Canonical, Detail: "the canonical sheet is gone"}
		}
		return nil, meta, cmp.Or(err, errMoved)
	}
	if err != nil {
		return nil, meta, err
	}
	now, err := q.stateOf(view)
	switch {
	case err != nil:
		return nil, meta, err
	case now.meta.rows[mappingKey+sheet].text != meta.rows[mappingKey+sheet].text:
		return nil, now.meta, errMoved
	case isLarge(view.Tabs[sheets.Canonical]):
		return nil, meta, errLargeTable
	}
	// The key column of the tables that other kinds of writers set up is "id".
	t := newTable(tableRef{name: sheet, keyHeader: cmp.Or(q.keyHeader(*sheets), "id")}, view.Tabs[sheets.Canonical])
	if t.drift != "" {
		return nil, meta, &Error{Code: CodeSchemaDrift, Sheet: sheets.Canonical, Detail: t.drift}
	}
	return t, meta, nil
}

// all returns the rows of a table whose view shows all fields.
func (t *table) all() []Row {
	rows := make([]Row, 0, len(t.order))
	for _, row := range t.order {
		fields, _ := t.current(row.key)
		for name, v := range fields {
			if failed, ok := v.(grid.ErrorValue); ok {
				fields[name] = failed.String()
			}
		}
		rows = append(rows, fields)
	}
	return rows
}
