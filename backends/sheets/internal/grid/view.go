package grid

import (
	sheetsv4 "google.golang.org/api/sheets/v4"
	"slices"
)

// View is what one response showed of a spreadsheet. The queue relies on that being one moment.
type View struct {
	ID   string
	Tabs map[string]*Tab // by title
}

// Cells returns the size of all grids, blank cells included.
func (v *View) Cells() int {
	cells := 0
	for _, tab := range v.Tabs {
		cells += tab.Rows * tab.Cols
	}
	return cells
}

// Tab is one sheet of a [View].
type Tab struct {
	ID         int64
	Title      string
	Hidden     bool
	Rows, Cols int // The size of the grid, not of the data.
	// Protected says that the account may not edit some range of the tab. Only [Client.Tabs] fills
	// it in.
	Protected bool
	// HeaderOnly says that all of those ranges are in the first row.
	HeaderOnly bool
	// Guarded says that the whole tab is protected, from whomever. Only [Client.Tabs] fills it in.
	Guarded bool
	Guard   Protection // That protection, if Guarded.
	guardID int64
	blocks  []block

	// Zone is the time zone of the spreadsheet. Only [Client.ReadIn] fills in this and the rest.
	Zone   string
	cells  map[[2]int]Cell // by row and column, except zero ones
	merges []*sheetsv4.GridRange
	tables []*sheetsv4.Table
}

// block is one rectangle of values. Blank cells at the end of a row, and blank rows at the end,
// are missing.
type block struct {
	row, col int
	cells    [][]any
}

// At returns the value of a cell, rows counting from 1 and columns from 0. It is a string, a
// float64, a bool or an [ErrorValue], and nil for a cell that is blank or not in the view.
func (t *Tab) At(row, col int) any {
	for _, b := range t.blocks {
		r, c := row-1-b.row, col-b.col
		if r >= 0 && r < len(b.cells) && c >= 0 && c < len(b.cells[r]) {
			if v := b.cells[r][c]; v != nil {
				return v
			}
		}
	}
	return nil
}

// Row returns the first n values of a row.
func (t *Tab) Row(row, n int) []any {
	cells := make([]any, n)
	for i := range cells {
		cells[i] = t.At(row, i)
	}
	return cells
}

// Last returns the last row that has a value in the view, 0 if there is none.
func (t *Tab) Last() int {
	last := 0
	for _, b := range t.blocks {
		for r := len(b.cells); r > 0 && b.row+r > last; r-- {
			if !blank(b.cells[r-1]) {
				last = b.row + r
			}
		}
	}
	return last
}

// Width returns the number of columns of a row up to its last value.
func (t *Tab) Width(row int) int {
	width := 0
	for _, b := range t.blocks {
		if r := row - 1 - b.row; r >= 0 && r < len(b.cells) {
			for c, v := range b.cells[r] {
				if v != nil {
					width = max(width, b.col+c+1)
				}
			}
		}
	}
	return width
}

func blank(cells []any) bool {
	return !slices.ContainsFunc(cells, func(v any) bool { return v != nil })
}

// ErrorValue is the value of a cell whose formula fails.
type ErrorValue struct{ Type string }

// Loading is the value of a formula whose result has not arrived yet.
var Loading = ErrorValue{"LOADING"}

// String returns the text that people see in the cell.
func (e ErrorValue) String() string {
	switch e.Type {
	case "NULL_VALUE":
		return "#NULL!"
	case "DIVIDE_BY_ZERO":
		return "#DIV/0!"
	case "NAME":
		return "#NAME?"
	case "N_A":
		return "#N/A"
	case "LOADING":
		return "Loading..."
	case "VALUE", "REF", "NUM":
		return "#" + e.Type + "!"
	}
	return "#ERROR!"
}

func viewOf(s *sheetsv4.Spreadsheet) *View {
	v := &View{ID: s.SpreadsheetId, Tabs: map[string]*Tab{}}
	for _, sheet := range s.Sheets {
		if sheet.Properties == nil {
			continue
		}
		t := &Tab{ID: sheet.Properties.SheetId, Title: sheet.Properties.Title, Hidden: sheet.Properties.Hidden}
		if g := sheet.Properties.GridProperties; g != nil {
			t.Rows, t.Cols = int(g.RowCount), int(g.ColumnCount)
		}
		for _, p := range sheet.ProtectedRanges {
			if !p.WarningOnly && !p.RequestingUserCanEdit {
				t.Protected, t.HeaderOnly = true, (t.HeaderOnly || !t.Protected) && p.Range != nil && p.Range.EndRowIndex == 1
			}
			whole := p.Range != nil && p.Range.StartRowIndex+p.Range.EndRowIndex+p.Range.StartColumnIndex+p.Range.EndColumnIndex == 0
			if whole {
				t.Guarded, t.Guard, t.guardID = true, protectionOf(p), p.ProtectedRangeId
			}
		}
		for _, data := range sheet.Data {
			t.blocks = append(t.blocks, blockOf(data))
		}
		v.Tabs[t.Title] = t
	}
	return v
}

func blockOf(data *sheetsv4.GridData) block {
	b := block{row: int(data.StartRow), col: int(data.StartColumn), cells: make([][]any, len(data.RowData))}
	for r, row := range data.RowData {
		if row == nil {
			continue
		}
		b.cells[r] = make([]any, len(row.Values))
		for c, cell := range row.Values {
			b.cells[r][c] = valueOf(cell)
		}
	}
	return b
}

// valueOf returns the value of a cell. It is nil for a blank cell and for an empty string, because
// the queue treats these as one.
func valueOf(cell *sheetsv4.CellData) any {
	if cell == nil || cell.EffectiveValue == nil {
		return nil
	}
	switch v := cell.EffectiveValue; {
	case v.StringValue != nil && *v.StringValue != "":
		return *v.StringValue
	case v.NumberValue != nil:
		return *v.NumberValue
	case v.BoolValue != nil:
		return *v.BoolValue
	case v.ErrorValue != nil:
		return ErrorValue{v.ErrorValue.Type}
	}
	return nil
}
