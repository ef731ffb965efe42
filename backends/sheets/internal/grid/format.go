package grid

import sheetsv4 "google.golang.org/api/sheets/v4"

// FormatAsDate returns the request that displays the numbers of a column, counting from 0, as dates with a time of day.
func FormatAsDate(sheetID int64, col int) *sheetsv4.Request {
	return formatColumn(sheetID, col, &sheetsv4.NumberFormat{Type: "DATE_TIME", Pattern: "yyyy-mm-dd hh:mm:ss"})
}

// ClearNumberFormat returns the request that gives a column the automatic number format.
func ClearNumberFormat(sheetID int64, col int) *sheetsv4.Request {
	return formatColumn(sheetID, col, nil)
}

func formatColumn(sheetID int64, col int, format *sheetsv4.NumberFormat) *sheetsv4.Request {
	return &sheetsv4.Request{RepeatCell: &sheetsv4.RepeatCellRequest{
		Range:  &sheetsv4.GridRange{SheetId: sheetID, StartColumnIndex: int64(col), EndColumnIndex: int64(col + 1)},
		Cell:   &sheetsv4.CellData{UserEnteredFormat: &sheetsv4.CellFormat{NumberFormat: format}},
		Fields: "userEnteredFormat.numberFormat",
	}}
}
