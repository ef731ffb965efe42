package sheets

import (
	"encoding/json"
	"maps"
	"slices"

	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// requests returns the edits that write the changed table to its sheet: first the updates, then the
// deletions from the bottom up, then the new rows below the last one.
func (t *table) requests() []*sheetsv4.Request {
	var requests, deletes []*sheetsv4.Request
	var added []*tableRow
	gone, gridRows := 0, t.tab.Rows
	for i := 0; i < len(t.order); i++ {
		switch row := t.order[i]; {
		case row.at == 0 && !row.gone:
			added = append(added, row)
		case row.at > 0 && row.gone:
			first := row.at
			for i+1 < len(t.order) && t.order[i+1].gone && t.order[i+1].at == t.order[i].at+1 {
				i++
			}
			if t.order[i].at == gridRows {
				requests = append(requests, grid.AddRows(t.tab.ID, 1))
				gridRows++
			}
			gone += t.order[i].at - first + 1
			deletes = append(deletes, grid.DeleteRows(t.tab.ID, first, t.order[i].at))
		case !row.gone:
			requests = append(requests, t.writeRow(row.at, row.write)...)
		}
	}
	slices.Reverse(deletes)
	requests = append(requests, deletes...)
	at := t.last - gone + 1
	requests = append(requests, grid.Room(t.tab.ID, at, len(added), gridRows-gone)...)
	for len(added) > 0 {
		n := chunkLength(added)
		requests = append(requests, t.writeNew(at, added[:n]))
		at, added = at+n, added[n:]
	}
	return requests
}

// chunkLength returns how many new rows share one request. Batches are divided between requests, so
// each must be small.
func chunkLength(rows []*tableRow) int {
	n := 0
	for size := 0; n < min(len(rows), 100); n++ {
		if size += encodedSize(slices.Collect(maps.Values(rows[n].write))); size > maxRequest/4 && n > 0 {
			break
		}
	}
	return n
}

// writeNew returns the request that writes new rows. It may write whole rows, because the cells of
// other columns are blank.
func (t *table) writeNew(at int, added []*tableRow) *sheetsv4.Request {
	width := 0
	for _, row := range added {
		for name := range row.write {
			width = max(width, t.columns[name]+1)
		}
	}
	cells := make([][]any, len(added))
	for i, row := range added {
		cells[i] = make([]any, width)
		for name, v := range row.write {
			cells[i][t.columns[name]] = v
		}
	}
	return grid.Write(t.tab.ID, at, 0, cells)
}

// writeRow returns the requests that write the given fields and no other cell, one for each run of
// neighbouring columns.
func (t *table) writeRow(at int, fields Row) []*sheetsv4.Request {
	var columns []int
	byColumn := map[int]any{}
	for name, v := range fields {
		columns = append(columns, t.columns[name])
		byColumn[t.columns[name]] = v
	}
	slices.Sort(columns)
	var requests []*sheetsv4.Request
	for i := 0; i < len(columns); {
		first := columns[i]
		var cells []any
		for ; i < len(columns) && columns[i] == first+len(cells); i++ {
			cells = append(cells, byColumn[columns[i]])
		}
		requests = append(requests, grid.Write(t.tab.ID, at, first, [][]any{cells}))
	}
	return requests
}

// lookAgain returns the ranges that show the keys around the edits, for undisturbed.
func (t *table) lookAgain() []string {
	var ranges []string
	touched, _ := t.aftermath()
	for _, run := range runs(touched) {
		ranges = append(ranges, grid.ColumnRange(t.tab.Title, t.columns[t.keyHeader], run[0], run[1]))
	}
	return ranges
}

// aftermath returns the rows of the sheet that the edits touch, with their neighbours, in order and
// numbered as they are afterwards. Of new rows, which are one block, it returns the first and the
// last. keys has the keys that must stand in rows then. If a person moves rows meanwhile, others
// stand there.
func (t *table) aftermath() (touched []int, keys map[int]string) {
	keys = map[int]string{1: t.keyHeader}
	gone, added := 0, 0
	touch := func(at int) { touched = append(touched, max(1, at-1), at, at+1) }
	for _, row := range t.order {
		switch {
		case row.at > 0 && row.gone:
			touch(row.at - gone)
			gone++
		case row.at > 0:
			keys[row.at-gone] = row.key
			if row.write != nil {
				touch(row.at - gone)
			}
		}
	}
	for _, row := range t.order {
		if row.at == 0 && !row.gone {
			added++
			keys[t.last-gone+added] = row.key
		}
	}
	if added > 0 {
		touch(t.last - gone + 1)
		touch(t.last - gone + added)
	}
	end := grownBy(t.tab.Rows-gone, t.last-gone+1, added)
	touched = slices.DeleteFunc(touched, func(at int) bool { return at > end })
	slices.Sort(touched)
	return slices.Compact(touched), keys
}

// requestSize returns the bytes of a request.
func requestSize(r *sheetsv4.Request) int {
	text, _ := json.Marshal(r) // It cannot fail: the client does the same.
	return len(text) + 1
}

// batchLength returns how many of the requests fit one commit. The first always does.
func batchLength(requests []*sheetsv4.Request) int {
	weight := overhead + logSize
	for n, r := range requests {
		if weight += requestSize(r); weight >= maxRequest && n > 0 {
			return n
		}
	}
	return len(requests)
}
