package sheetstore

import (
	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/internal/ecma"
	"github.com/goferry/goferry/internal/store/rowstore"
)

// groupByRecord returns the rows of each record in their order. The record of the first row comes first.
func groupByRecord(rows []sheets.Row) (groups [][]sheets.Row) {
	indexes := map[string]int{}
	for _, row := range rows {
		record := text(row, columnRecord)
		if _, known := indexes[record]; !known {
			indexes[record] = len(groups)
			groups = append(groups, nil)
		}

		i := indexes[record]
		groups[i] = append(groups[i], row)
	}
	return groups
}

// decodeRemovable decodes a row, and also checks the cells that its removal needs. With a wrong key the removal would look for another
// row. Without a version it would fail its transaction, which writers share.
func decodeRemovable(cells sheets.Row) rowstore.Row {
	d := newDecoder(cells)
	row := rowstore.Row{Key: string(d.bytes(columnRecord)), ID: string(d.bytes(columnID)), Body: d.bytes(columnBody)}

	for _, column := range []string{columnRecord, columnID, columnBody} {
		d.require(text(cells, column) != "", column)
	}
	d.require(text(cells, columnKey) == rowKey(row.Key, row.ID), columnKey)
	d.require(hasVersion(cells), columnVersion)

	row.Err = d.err
	return row
}

// hasVersion is false for a nil row.
func hasVersion(row sheets.Row) bool {
	_, ok := ecma.Finite(row[columnVersion])
	return ok
}
