package sheetstest

import (
	"errors"
	"slices"
	"strings"

	"google.golang.org/api/sheets/v4"
)

// namedTable is a range that a person has converted to a table.
type namedTable struct {
	name string
	area sheets.GridRange
}

// AddTable converts a bounded range, such as "A1:C9", to a table. Responses list its name and range in
// Sheet.tables, and the range follows rows and columns that are inserted or deleted. The name must be unique in
// the spreadsheet.
func (t *TabEditor) AddTable(name, a1 string) {
	t.do("add table", func() error {
		r, ok := parseReference(a1)
		if !ok || min(r.row, r.col, r.endRow, r.endCol) == 0 {
			return errors.New("no bounded range")
		}
		if t.editor.draft.hasTable(name) {
			return errors.New("another table has that name")
		}

		t.tab.tables = append(slices.Clip(t.tab.tables), namedTable{name: name, area: sheets.GridRange{
			SheetId:          t.tab.id,
			StartRowIndex:    int64(r.row - 1),
			EndRowIndex:      int64(r.endRow),
			StartColumnIndex: int64(r.col - 1),
			EndColumnIndex:   int64(r.endCol),
		}})
		return nil
	})
}

func (b *book) hasTable(name string) bool {
	return slices.ContainsFunc(b.tabs, func(t *tab) bool {
		return slices.ContainsFunc(t.tables, func(table namedTable) bool { return strings.EqualFold(table.name, name) })
	})
}

// moveTables is [tab.shift] for tables. One that loses all its rows or columns is removed.
func (t *tab) moveTables(dimension string, at, n int64) {
	var tables []namedTable
	for _, table := range t.tables {
		if moveRange(&table.area, dimension, at, n) {
			tables = append(tables, table)
		}
	}
	t.tables = tables
}
