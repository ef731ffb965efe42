package sheetstest

import (
	"maps"

	"google.golang.org/api/sheets/v4"
)

// position is the row and the column of a cell.
type position struct{ row, col int }

func (a area) contains(p position) bool {
	return a.row <= p.row && p.row < a.endRow && a.col <= p.col && p.col < a.endCol
}

// notes has the notes of a tab's cells. Its methods return copies, because published books share it.
type notes map[position]string

// with returns n after rows were written from the start of an area. With fill, the rest of the area
// is cleared.
func (n notes) with(rows []*sheets.RowData, to area, fill bool) notes {
	next := n.moved(func(p position) (position, bool) { return p, !fill || !to.contains(p) })
	for i, row := range rows {
		for j, cell := range row.Values {
			next[position{to.row + i, to.col + j}] = cell.Note
		}
	}
	maps.DeleteFunc(next, func(_ position, note string) bool { return note == "" })
	return next
}

// moved returns the notes that move keeps, at their new positions.
func (n notes) moved(move func(position) (to position, keep bool)) notes {
	next := notes{}
	for p, note := range n {
		if to, keep := move(p); keep {
			next[to] = note
		}
	}
	return next
}

// shifted returns n after count rows or columns were inserted at an index, or deleted if it is negative.
func (n notes) shifted(dimension string, at, count int) notes {
	return n.moved(func(p position) (position, bool) {
		index := &p.row
		if dimension == "COLUMNS" {
			index = &p.col
		}
		if *index < at {
			return p, true
		}
		*index += count
		return p, *index >= at
	})
}
