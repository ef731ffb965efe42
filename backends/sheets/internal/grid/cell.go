package grid

import (
	"context"
	"slices"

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
	// Formats also shows number formats, merges and the results of array formulas.
	Formats
)

var detailFields = [...]googleapi.Field{
	Values:   dataFields,
	Formulas: "properties/timeZone," + propertyFields + ",data(startRow,startColumn,rowData(values(effectiveValue,userEnteredValue/formulaValue))))",
	Formats: "properties/timeZone," + propertyFields + ",merges," +
		"data(startRow,startColumn,rowData(values(effectiveValue,userEnteredValue,formattedValue,effectiveFormat/numberFormat/type))))",
}

// Cell is what a view knows of a cell besides its value.
type Cell struct {
	Formula string
	Text    string // how a number with a number format is displayed
	Date    bool   // the format is that of a date
	Spilled bool   // the value comes from an array formula in another cell
}

// ReadIn is [Client.Read] with more detail.
func (c *Client) ReadIn(ctx context.Context, detail Detail, ranges ...string) (*View, error) {
	got, err := c.read(ctx, detailFields[detail], ranges)
	if err != nil {
		return nil, err
	}
	view := viewOf(got)
	for _, sheet := range got.Sheets {
		if detail > Values && sheet.Properties != nil && got.Properties != nil {
			view.Tabs[sheet.Properties.Title].describe(sheet, got.Properties.TimeZone, detail)
		}
	}
	return view, nil
}

func (t *Tab) describe(sheet *sheetsv4.Sheet, zone string, detail Detail) {
	t.Zone, t.merges, t.cells = zone, sheet.Merges, map[[2]int]Cell{}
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
		kind := data.EffectiveFormat.NumberFormat.Type
		cell.Text, cell.Date = data.FormattedValue, kind == "DATE" || kind == "DATE_TIME"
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
