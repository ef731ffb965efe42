package sheetstest

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/api/sheets/v4"
)

// sortRange sorts the rows of a range. Blank cells come last in either order.
func sortRange(d *draft, req *sheets.SortRangeRequest) (*sheets.Response, error) {
	if req.Range == nil {
		return nil, invalid("A range must be specified.")
	}
	a, err := d.area(req.Range)
	if err != nil {
		return nil, err
	}
	for _, by := range req.SortSpecs {
		if by.SortOrder != "ASCENDING" && by.SortOrder != "DESCENDING" {
			return nil, unmodelled("the sort order %q", by.SortOrder)
		}
		if i := int(by.DimensionIndex); i < a.col || i >= a.endCol {
			return nil, invalid("Column %d is not in the range to sort.", i)
		}
	}
	t, err := d.editable(a)
	if err != nil {
		return nil, err
	}
	a.endRow = min(a.endRow, len(t.data))
	var rows [][]any
	var sorted []int // indexes in rows
	for r := a.row; r < a.endRow; r++ {
		row := make([]any, a.cols())
		for c := range row {
			row[c] = t.at(r, a.col+c)
		}
		rows, sorted = append(rows, row), append(sorted, len(rows))
	}
	slices.SortStableFunc(sorted, func(x, y int) int {
		for _, by := range req.SortSpecs {
			i := int(by.DimensionIndex) - a.col
			if order := compare(rows[x][i], rows[y][i], by.SortOrder == "DESCENDING"); order != 0 {
				return order
			}
		}
		return 0
	})
	for i, from := range sorted {
		t.update(a.row+i, a.col, a.cols(), func(c int, _ any) any { return rows[from][c] })
	}
	follow := func(p position) (position, bool) {
		if a.contains(p) {
			p.row = a.row + slices.Index(sorted, p.row-a.row)
		}
		return p, true
	}
	t.notes, t.formats = t.notes.moved(follow), t.formats.moved(follow)
	return &sheets.Response{}, nil
}

// compare orders cells: numbers, texts in any case, booleans, formulas.
func compare(x, y any, descending bool) int {
	if x == nil || y == nil {
		return cmp.Compare(rank(x), rank(y))
	}
	order := cmp.Or(cmp.Compare(rank(x), rank(y)), cmp.Compare(number64(x), number64(y)),
		strings.Compare(strings.ToLower(formatted(x)), strings.ToLower(formatted(y))))
	if descending {
		return -order
	}
	return order
}

func rank(v any) int {
	switch v.(type) {
	case float64:
		return 0
	case string:
		return 1
	case bool:
		return 2
	case Formula, Computed:
		return 3
	}
	return 4
}

// number64 is the value of a number, and 0 for anything else.
func number64(v any) float64 {
	n, _ := v.(float64)
	return n
}
