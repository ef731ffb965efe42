package sheetstest

import "google.golang.org/api/sheets/v4"

// repeatCell sets or clears the number format of a range.
func repeatCell(d *draft, req *sheets.RepeatCellRequest) (*sheets.Response, error) {
	if req.Fields != "userEnteredFormat.numberFormat" {
		return nil, unmodelled("repeatCell with the fields %q", req.Fields)
	}
	if req.Range == nil {
		return nil, invalid("A range must be specified.")
	}

	pattern, err := patternOf(req.Cell)
	if err != nil {
		return nil, err
	}
	to, err := d.area(req.Range)
	if err != nil {
		return nil, err
	}
	t, err := d.editable(to)
	if err != nil {
		return nil, err
	}

	t.formats = t.formats.moved(func(p position) (position, bool) { return p, !to.contains(p) })
	if pattern == "" {
		return &sheets.Response{}, nil
	}
	for row := to.row; row < to.endRow; row++ {
		for col := to.col; col < to.endCol; col++ {
			t.formats[position{row, col}] = pattern
		}
	}
	return &sheets.Response{}, nil
}

// patternOf returns the pattern of a cell's number format, or "" if it has no such format.
func patternOf(cell *sheets.CellData) (string, error) {
	if cell == nil || cell.UserEnteredFormat == nil || cell.UserEnteredFormat.NumberFormat == nil {
		return "", nil
	}

	format := cell.UserEnteredFormat.NumberFormat
	known, ok := numberFormats[format.Pattern]
	if !ok || known.kind != format.Type {
		return "", unmodelled("the number format %s %q", format.Type, format.Pattern)
	}
	return format.Pattern, nil
}
