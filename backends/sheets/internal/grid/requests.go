package grid

import (
	sheetsv4 "google.golang.org/api/sheets/v4"
)

// Write returns the request that sets a rectangle of cells, from a row (counting from 1) and a
// column (from 0) on. Text is stored as it is, also if it begins with = or an apostrophe. Nil
// blanks a cell.
func Write(sheetID int64, row, col int, cells [][]any) *sheetsv4.Request {
	rows := make([]*sheetsv4.RowData, len(cells))
	for r, line := range cells {
		rows[r] = &sheetsv4.RowData{Values: make([]*sheetsv4.CellData, len(line))}
		for c, v := range line {
			rows[r].Values[c] = &sheetsv4.CellData{UserEnteredValue: extended(v)}
		}
	}
	return &sheetsv4.Request{UpdateCells: &sheetsv4.UpdateCellsRequest{
		Start:  &sheetsv4.GridCoordinate{SheetId: sheetID, RowIndex: int64(row - 1), ColumnIndex: int64(col)},
		Rows:   rows,
		Fields: "userEnteredValue",
	}}
}

// extended returns a value for the wire. It uses pointers, because the client leaves out 0, false
// and "" otherwise.
func extended(v any) *sheetsv4.ExtendedValue {
	switch v := v.(type) {
	case string:
		if v != "" {
			return &sheetsv4.ExtendedValue{StringValue: &v}
		}
	case float64:
		return &sheetsv4.ExtendedValue{NumberValue: &v}
	case bool:
		return &sheetsv4.ExtendedValue{BoolValue: &v}
	}
	return nil
}

// Room returns the requests that make n empty rows at row, counting from 1, in a grid of gridRows
// rows. It inserts them, so that what stands there moves down and is never overwritten, also if
// a person has just moved rows there. They take the format of the row above, unless that is the
// header. It returns nothing if n is 0.
func Room(sheetID int64, row, n, gridRows int) []*sheetsv4.Request {
	if n == 0 {
		return nil
	}
	insert := &sheetsv4.Request{InsertDimension: &sheetsv4.InsertDimensionRequest{
		Range: rowSpan(sheetID, row, row+n-1), InheritFromBefore: row > 2,
	}}
	if row <= gridRows {
		return []*sheetsv4.Request{insert}
	}
	// Rows cannot be inserted below the last one.
	return []*sheetsv4.Request{AddRows(sheetID, row-gridRows), insert}
}

// AddRows returns the request that appends n rows to a grid. Send it before deleting the last row:
// the service refuses to delete all rows below the frozen ones.
func AddRows(sheetID int64, n int) *sheetsv4.Request {
	return &sheetsv4.Request{AppendDimension: &sheetsv4.AppendDimensionRequest{
		SheetId: sheetID, Dimension: "ROWS", Length: int64(n),
	}}
}

// DeleteRows returns the request that removes the rows from first to last.
func DeleteRows(sheetID int64, first, last int) *sheetsv4.Request {
	return &sheetsv4.Request{DeleteDimension: &sheetsv4.DeleteDimensionRequest{Range: rowSpan(sheetID, first, last)}}
}

// rowSpan returns the range of the rows from first to last. Its end is never 0, which the client
// would leave out and the service would take for an open end.
func rowSpan(sheetID int64, first, last int) *sheetsv4.DimensionRange {
	return &sheetsv4.DimensionRange{
		SheetId: sheetID, Dimension: "ROWS", StartIndex: int64(first - 1), EndIndex: int64(last),
		ForceSendFields: []string{"StartIndex"},
	}
}

// AddColumns returns the request that appends n columns to a grid.
func AddColumns(sheetID int64, n int) *sheetsv4.Request {
	return &sheetsv4.Request{AppendDimension: &sheetsv4.AppendDimensionRequest{
		SheetId: sheetID, Dimension: "COLUMNS", Length: int64(n),
	}}
}

// InsertColumns returns the request that makes n empty columns at a column, counting from 0, in a
// grid of gridCols columns. What stands there moves to the right.
func InsertColumns(sheetID int64, col, n, gridCols int) *sheetsv4.Request {
	if col >= gridCols {
		return AddColumns(sheetID, n+col-gridCols)
	}
	return &sheetsv4.Request{InsertDimension: &sheetsv4.InsertDimensionRequest{Range: &sheetsv4.DimensionRange{
		SheetId: sheetID, Dimension: "COLUMNS", StartIndex: int64(col), EndIndex: int64(col + n),
		ForceSendFields: []string{"StartIndex"},
	}}}
}

// AddTab returns the request that adds a sheet with the given id.
func AddTab(sheetID int64, title string, rows, cols int, hidden bool) *sheetsv4.Request {
	return &sheetsv4.Request{AddSheet: &sheetsv4.AddSheetRequest{Properties: &sheetsv4.SheetProperties{
		SheetId: sheetID, Title: title, Hidden: hidden,
		GridProperties: &sheetsv4.GridProperties{RowCount: int64(rows), ColumnCount: int64(cols)},
	}}}
}

// DeleteTab returns the request that deletes a sheet.
func DeleteTab(sheetID int64) *sheetsv4.Request {
	return &sheetsv4.Request{DeleteSheet: &sheetsv4.DeleteSheetRequest{SheetId: sheetID}}
}

// Rename returns the request that gives a sheet another title.
func Rename(sheetID int64, title string) *sheetsv4.Request {
	return &sheetsv4.Request{UpdateSheetProperties: &sheetsv4.UpdateSheetPropertiesRequest{
		Properties: &sheetsv4.SheetProperties{SheetId: sheetID, Title: title}, Fields: "title",
	}}
}

// FreezeHeader returns the request that freezes the first row, so that sorting the sheet leaves it
// in place. The grid needs a second row.
func FreezeHeader(sheetID int64) *sheetsv4.Request {
	return &sheetsv4.Request{UpdateSheetProperties: &sheetsv4.UpdateSheetPropertiesRequest{
		Properties: &sheetsv4.SheetProperties{SheetId: sheetID, GridProperties: &sheetsv4.GridProperties{FrozenRowCount: 1}},
		Fields:     "gridProperties.frozenRowCount",
	}}
}

// Hide returns the request that hides a sheet.
func Hide(sheetID int64) *sheetsv4.Request {
	return &sheetsv4.Request{UpdateSheetProperties: &sheetsv4.UpdateSheetPropertiesRequest{
		Properties: &sheetsv4.SheetProperties{SheetId: sheetID, Hidden: true}, Fields: "hidden",
	}}
}

// AddMark returns the request that creates an entry of developer metadata on a sheet.
func AddMark(id, sheetID int64, key, value string) *sheetsv4.Request {
	return &sheetsv4.Request{CreateDeveloperMetadata: &sheetsv4.CreateDeveloperMetadataRequest{
		DeveloperMetadata: &sheetsv4.DeveloperMetadata{
			MetadataId: id, MetadataKey: key, MetadataValue: value, Visibility: "DOCUMENT",
			Location: &sheetsv4.DeveloperMetadataLocation{SheetId: sheetID},
		},
	}}
}
