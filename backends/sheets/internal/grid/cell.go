package grid

import (
	"context"
	"slices"
	"time"

	"google.golang.org/api/googleapi"
	sheetsv4 "google.golang.org/api/sheets/v4"
)

// Detail says what a read shows of cells besides their values. Each level makes the response larger.
type Detail int

const (
	// Values shows nothing else.
	Values Detail = iota
	// Formulas shows the formulas and the time zone.
	Formulas
	// Formats also shows number formats, merges, named tables and the results of array formulas.
	Formats
)

var detailFields = [...]googleapi.Field{
	Values:   dataFields,
	Formulas: "properties/timeZone," + propertyFields + ",data(startRow,startColumn,rowData(values(effectiveValue,userEnteredValue/formulaValue))))",
	Formats: "properties/timeZone," + propertyFields + ",merges,tables(name,range)," +
		"data(startRow,startColumn,rowData(values(effectiveValue,userEnteredValue,formattedValue,effectiveFormat/numberFormat/type))))",
}

// Cell is what a view knows of a cell besides its value.
type Cell struct {
	Formula string
	Text    string // how a number with a number format is displayed
	Unit    Unit   // what that format says the number is
	Spilled bool   // the value comes from an array formula in another cell
}

// Unit is what a number stands for, according to its format.
type Unit int

const (
	// Plain is a number whose format only says how to write its digits.
	Plain Unit = iota
	// Amount is a percentage or a sum of money.
	Amount
	// Date is a number of days since 1899, with or without a time of day.
	Date
	// Clock is a time of day or a duration, in days.
	Clock
)

// units has the types of number formats, except TEXT, NUMBER and SCIENTIFIC, which are plain.
var units = map[string]Unit{"PERCENT": Amount, "CURRENCY": Amount, "DATE": Date, "DATE_TIME": Date, "TIME": Clock}

// ReadIn is [Client.Read] with more detail.
func (c *Client) ReadIn(ctx context.Context, detail Detail, ranges ...string) (*View, error) {
	return c.readIn(ctx, detail, ranges, c.observe)
}

func (c *Client) readIn(ctx context.Context, detail Detail, ranges []string, observe func(start time.Time)) (*View, error) {
	got, err := c.read(ctx, detailFields[detail], ranges, observe)
	if err != nil {
		return nil, err
	}
	view := c.heights.note(viewOf(got))
	for _, sheet := range got.Sheets {
		if detail > Values && sheet.Properties != nil && got.Properties != nil {
			view.Tabs[sheet.Properties.Title].describe(sheet, got.Properties.TimeZone, detail)
		}
	}
	return view, nil
}

func (t *Tab) describe(sheet *sheetsv4.Sheet, zone string, detail Detail) {
	t.Zone, t.merges, t.tables, t.cells = zone, sheet.Merges, sheet.Tables, map[[2]int]Cell{}
	for _, data := range sheet.Data {
		for r, row := range data.RowData {
			for c := 0; row != nil && c < len(row.Values); c++ {
				if cell := cellOf(row.Values[c], detail); cell != (Cell{}) {
					t.cells[[2]int{int(data.StartRow) + r + 1, int(data.StartColumn) + c}] = cell
				}
			}
		}
	}
}

func cellOf(data *sheetsv4.CellData, detail Detail) (cell Cell) {
	if data == nil {
		return cell
	}
	if v := data.UserEnteredValue; v != nil && v.FormulaValue != nil {
		cell.Formula = *v.FormulaValue
	}
	cell.Spilled = detail == Formats && data.UserEnteredValue == nil && valueOf(data) != nil
	if _, isNumber := valueOf(data).(float64); isNumber && data.EffectiveFormat != nil && data.EffectiveFormat.NumberFormat != nil {
		cell.Text, cell.Unit = data.FormattedValue, units[data.EffectiveFormat.NumberFormat.Type]
	}
	return cell
}

// Cell returns the details of a cell. Rows count from 1 and columns from 0.
func (t *Tab) Cell(row, col int) Cell { return t.cells[[2]int{row, col}] }

// Covered reports whether a cell is part of a merge without being its first cell, which has the value.
func (t *Tab) Covered(row, col int) bool {
	r, c := int64(row-1), int64(col)
	return slices.ContainsFunc(t.merges, func(m *sheetsv4.GridRange) bool {
		inside := m.StartRowIndex <= r && r < m.EndRowIndex && m.StartColumnIndex <= c && c < m.EndColumnIndex
		return inside && (r > m.StartRowIndex || c > m.StartColumnIndex)
	})
}

// MergedThrough returns the last row of the merge that begins in a cell, or the cell's row if none does.
func (t *Tab) MergedThrough(row, col int) int {
	for _, m := range t.merges {
		if m.StartRowIndex == int64(row-1) && m.StartColumnIndex == int64(col) {
			return int(m.EndRowIndex)
		}
	}
	return row
}

// TablesOver returns the names of the tables that people have made on the sheet, and that include a column.
func (t *Tab) TablesOver(col int) (names []string) {
	c := int64(col)
	for _, table := range t.tables {
		if r := table.Range; r != nil && r.StartColumnIndex <= c && c < r.EndColumnIndex {
			names = append(names, table.Name)
		}
	}
	return names
}
