package sheetstest

import (
	"cmp"
	"math"
	"strings"

	"google.golang.org/api/sheets/v4"
)

// updateCells writes the values and notes of cells. Nothing grows: the grid must hold them.
func updateCells(d *draft, req *sheets.UpdateCellsRequest) (*sheets.Response, error) {
	if (req.Start == nil) == (req.Range == nil) {
		return nil, invalid("Exactly one of start and range must be set.")
	}
	setValues, setNotes, err := cellFields(req.Fields)
	if err != nil {
		return nil, err
	}
	rows, err := d.rowsOf(req)
	if err != nil {
		return nil, err
	}
	var to area
	if req.Range != nil {
		to, err = d.area(req.Range)
	} else {
		to, err = d.startingAt(req.Start, rows)
	}
	if err != nil {
		return nil, err
	}
	if len(rows) > to.rows() || width(rows) > to.cols() {
		return nil, invalid("Attempting to write beyond the requested range")
	}
	t, err := d.editable(to)
	if err != nil {
		return nil, err
	}
	if setNotes {
		t.notes = t.notes.with(req.Rows, to, req.Range != nil)
	}
	if setValues && req.Range != nil {
		t.clear(to)
	}
	for i, row := range rows {
		t.update(to.row+i, to.col, len(row), func(i int, old any) any {
			if setValues {
				return row[i]
			}
			return old
		})
	}
	return &sheets.Response{}, nil
}

// appendCells writes below the last row that had a value when the batch arrived, and grows the grid.
// It overwrites rows that were added since.
func appendCells(d *draft, req *sheets.AppendCellsRequest) (*sheets.Response, error) {
	update := &sheets.UpdateCellsRequest{Fields: req.Fields, Rows: req.Rows}
	rows, err := d.rowsOf(update)
	if err != nil {
		return nil, err
	}
	t, err := d.writable(req.SheetId)
	if err != nil {
		return nil, err
	}
	row := t.lastRow()
	if d.arrival != nil && d.arrival.tab(t.id) != d.base.tab(t.id) {
		row = cmp.Or(d.arrival.tab(t.id), &tab{}).lastRow() + d.appended[t.id]
	}
	d.appended[t.id] += len(rows)
	t.rows, t.cols = max(t.rows, row+len(rows)), max(t.cols, width(rows))
	if err := d.fits(); err != nil {
		return nil, err
	}
	update.Start = &sheets.GridCoordinate{SheetId: t.id, RowIndex: int64(row)}
	return updateCells(d, update)
}

// startingAt returns the area that rows take from a coordinate on.
func (d *draft) startingAt(start *sheets.GridCoordinate, rows [][]any) (area, error) {
	to, err := d.whole(start.SheetId)
	if err != nil {
		return area{}, err
	}
	to.row, to.col = int(start.RowIndex), int(start.ColumnIndex)
	to.endRow, to.endCol = to.row+len(rows), to.col+width(rows)
	if to.row < 0 || to.col < 0 || to.endRow > to.tab.rows || to.endCol > to.tab.cols {
		return area{}, to.tab.beyond(to.String())
	}
	return to, nil
}

// width is the length of the longest row.
func width(rows [][]any) int {
	n := 0
	for _, row := range rows {
		n = max(n, len(row))
	}
	return n
}

// clear blanks an area.
func (t *tab) clear(a area) {
	for row := a.row; row < min(a.endRow, len(t.data)); row++ {
		t.update(row, a.col, a.cols(), func(int, any) any { return nil })
	}
}

// cellFields reports which parts of cells a field mask names.
func cellFields(fields string) (values, notes bool, err error) {
	if fields == "" {
		return false, false, errNoFields
	}
	for field := range strings.SplitSeq(fields, ",") {
		if field = strings.TrimSpace(field); field != "*" && field != "userEnteredValue" && field != "note" {
			return false, false, unmodelled("the cell field %q", field)
		}
		values, notes = values || field != "note", notes || field != "userEnteredValue"
	}
	return values, notes, nil
}

// rowsOf checks and converts the cells of a request.
func (d *draft) rowsOf(req *sheets.UpdateCellsRequest) ([][]any, error) {
	rows := make([][]any, len(req.Rows))
	for i, row := range req.Rows {
		if row == nil {
			return nil, firmly("Invalid value at 'rows': null")
		}
		rows[i] = make([]any, len(row.Values))
		for j, data := range row.Values {
			var err error
			if rows[i][j], err = d.cell(data); err != nil {
				return nil, err
			}
		}
	}
	return rows, nil
}

func (d *draft) cell(data *sheets.CellData) (any, error) {
	if data == nil {
		return nil, firmly("Invalid value at 'values': null")
	}
	if data.UserEnteredValue == nil {
		return nil, nil
	}
	return d.value(data.UserEnteredValue)
}

// value reads the one field of an extended value that is present. The client's pointers tell 0,
// false and "" from absent ones.
func (d *draft) value(v *sheets.ExtendedValue) (any, error) {
	var values []any
	if v.NumberValue != nil {
		values = append(values, *v.NumberValue)
	}
	if v.BoolValue != nil {
		values = append(values, *v.BoolValue)
	}
	if v.StringValue != nil {
		values = append(values, *v.StringValue)
	}
	if v.FormulaValue != nil {
		values = append(values, Formula(*v.FormulaValue))
	}
	switch {
	case len(values) > 1:
		return nil, firmly("Invalid value: oneof field 'value' is already set.")
	case v.ErrorValue != nil:
		return nil, invalid("ErrorValue is read-only.")
	case len(values) == 0:
		return nil, nil
	}
	return d.entered(values[0])
}

// entered checks a value on its way into a cell.
func (d *draft) entered(v any) (any, error) {
	switch v := v.(type) {
	case string:
		if v == "" && !d.traits.keepEmptyText {
			return nil, nil
		}
		return v, d.text(v)
	case Formula:
		if !strings.HasPrefix(string(v), "=") {
			return nil, invalid("A formula must start with '='.")
		}
		return v, d.text(string(v))
	case float64:
		if math.IsNaN(v) || math.IsInf(v, 0) {
			return nil, firmly("A cell cannot hold %v.", v)
		}
		return v, nil
	case Computed:
		_, err := d.entered(v.Value)
		return v, err
	case nil, bool:
		return v, nil
	}
	return nil, firmly("A cell cannot hold a %T.", v)
}
