package sheetstore

import (
	"context"
	"iter"
	"time"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/internal/ecma"
	"github.com/goferry/goferry/internal/stable/rowstore"
)

var _ rowstore.Scanner = engine{}

// ScanRows implements [rowstore.Scanner] with one read of the table. Seq is zero, because no cell tells a row from a later one with
// its ID. The rows of a key are adjacent, so that a removal has to check few records.
func (e engine) ScanRows(ctx context.Context) iter.Seq2[rowstore.Row, error] {
	return func(yield func(rowstore.Row, error) bool) {
		start := time.Now()
		all, err := e.scan(ctx, e.rows, columnRecord, columnID, columnBody, columnFormat)
		if err != nil {
			yield(rowstore.Row{}, err)
			return
		}
		e.db.pause.begin(start)

		for _, rows := range groupByRecord(all) {
			for _, row := range rows {
				if !yield(decodeRemovable(row), nil) {
					return
				}
			}
		}
	}
}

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
