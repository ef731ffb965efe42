package sheets

import (
	"slices"

	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// formatColumns returns the requests that format the columns which the same batch has added to t's visible sheet, from
// the column first on. Rows that any process inserts later inherit the formats, so a sync writes only values.
//
// A column that already exists is never formatted again, because people may have chosen another format.
func (t Table) formatColumns(sheetID int64, first int, added []string) []*sheetsv4.Request {
	if len(t.Dates) == 0 {
		return nil
	}

	var requests []*sheetsv4.Request
	for i, name := range added {
		if slices.Contains(t.Dates, name) {
			requests = append(requests, grid.FormatAsDate(sheetID, first+i))
		} else { // It may have inherited the format of a date beside it.
			requests = append(requests, grid.ClearNumberFormat(sheetID, first+i))
		}
	}
	return requests
}

// formatMissingColumns is [Table.formatColumns] for the columns that [missingColumns] adds.
func (t Table) formatMissingColumns(visible *grid.Tab, columns []string) []*sheetsv4.Request {
	_, header, _ := headerOf(visible)
	return t.formatColumns(visible.ID, len(header), union(header, columns)[len(header):])
}
