package sheetstest

import (
	"errors"
	"fmt"
	"slices"

	"google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets/internal/serial"
)

// Computed is a cell with a formula and its result: a string, a float64, a bool, or nil while it shows
// "Loading...". Without a formula it is a cell that an array formula elsewhere fills.
type Computed struct {
	Formula Formula
	Value   any
}

// numberFormat is the type of a number format, and how it displays a number.
type numberFormat struct {
	kind    string
	display func(float64) string
}

var numberFormats = map[string]numberFormat{
	"0%":               {"PERCENT", func(n float64) string { return fmt.Sprintf("%.0f%%", 100*n) }},
	"00000":            {"NUMBER", func(n float64) string { return fmt.Sprintf("%05.0f", n) }},
	"$0.00":            {"CURRENCY", func(n float64) string { return fmt.Sprintf("$%.2f", n) }},
	"0.00E+00":         {"SCIENTIFIC", func(n float64) string { return fmt.Sprintf("%.2E", n) }},
	"hh:mm":            {"TIME", dateIn("15:04")},
	"hh.mm":            {"TIME", dateIn("15.04")},
	"yyyy-mm-dd":       {"DATE", dateIn("2006-01-02")},
	"yyyy-mm-dd hh:mm": {"DATE_TIME", dateIn("2006-01-02 15:04")},

	"yyyy-mm-dd hh:mm:ss": {"DATE_TIME", dateIn("2006-01-02 15:04:05")},
}

func dateIn(layout string) func(float64) string {
	return func(days float64) string {
		t, _ := serial.Time(days)
		return t.Format(layout)
	}
}

// Format gives a cell one of the number formats "0%", "00000", "$0.00", "0.00E+00", "hh:mm", "hh.mm",
// "yyyy-mm-dd", "yyyy-mm-dd hh:mm" and "yyyy-mm-dd hh:mm:ss".
// Inserted rows inherit formats. Only the methods that return cells apply them, not those of values.
func (t *TabEditor) Format(row, col int, pattern string) {
	t.do("format", func() error {
		if _, ok := numberFormats[pattern]; !ok {
			return fmt.Errorf("the pattern %q is not modelled", pattern)
		}
		t.tab.formats = t.tab.formats.moved(func(p position) (position, bool) { return p, true })
		t.tab.formats[position{row, col}] = pattern
		return nil
	})
}

// format applies the number format of a cell to its rendering.
func (t *tab) format(p position, data *sheets.CellData) {
	if f, ok := numberFormats[t.formats[p]]; ok {
		data.EffectiveFormat = &sheets.CellFormat{NumberFormat: &sheets.NumberFormat{Type: f.kind, Pattern: t.formats[p]}}
		if v := data.EffectiveValue; v != nil && v.NumberValue != nil {
			data.FormattedValue = f.display(*v.NumberValue)
		}
	}
}

// inherit gives n inserted rows the formats of the row above or below them. t.formats must be a copy.
func (t *tab) inherit(at, n int, fromBefore bool) {
	source := at + n
	if fromBefore {
		source = at - 1
	}
	for p, pattern := range t.formats.moved(func(p position) (position, bool) { return p, p.row == source }) {
		for row := range n {
			t.formats[position{at + row, p.col}] = pattern
		}
	}
}

// Merge merges a bounded range, such as "B2:B4". Only its first cell keeps its value.
func (t *TabEditor) Merge(a1 string) {
	t.do("merge", func() error {
		r, ok := parseReference(a1)
		if !ok || min(r.row, r.col, r.endRow, r.endCol) == 0 {
			return errors.New("no bounded range")
		}
		a := area{tab: t.tab, row: r.row - 1, col: r.col - 1, endRow: r.endRow, endCol: r.endCol}
		first := t.tab.at(a.row, a.col)
		t.tab.clear(a)
		t.tab.update(a.row, a.col, 1, func(int, any) any { return first })
		t.tab.merges = append(slices.Clip(t.tab.merges), sheets.GridRange{
			SheetId: t.tab.id, StartRowIndex: int64(a.row), EndRowIndex: int64(a.endRow), StartColumnIndex: int64(a.col), EndColumnIndex: int64(a.endCol),
		})
		return nil
	})
}

// Unmerge splits all merged cells of the tab. Those that were covered stay blank.
func (t *TabEditor) Unmerge() {
	t.do("unmerge", func() error {
		t.tab.merges = nil
		return nil
	})
}

// shift makes notes, formats, merges, tables and protected ranges follow n rows or columns that were inserted
// at an index, or deleted from it on if n is negative.
func (t *tab) shift(dimension string, at, n int) {
	t.notes, t.formats = t.notes.shifted(dimension, at, n), t.formats.shifted(dimension, at, n)
	t.moveProtected(dimension, int64(at), int64(n))
	t.moveTables(dimension, int64(at), int64(n))
	var merges []sheets.GridRange
	for _, m := range t.merges {
		if moveRange(&m, dimension, int64(at), int64(n)) {
			merges = append(merges, m)
		}
	}
	t.merges = merges
}

// SetTimeZone sets the time zone of the spreadsheet. The default is Etc/GMT.
func (e *Editor) SetTimeZone(name string) { e.draft.zone = name }

// setBasicFilter checks the range of a filter and keeps nothing. The fake assumes that rows which a
// filter hides are read, written and deleted like others.
func setBasicFilter(d *draft, req *sheets.SetBasicFilterRequest) (*sheets.Response, error) {
	if req.Filter == nil || req.Filter.Range == nil {
		return nil, invalid("A range must be specified.")
	}
	if len(req.Filter.SortSpecs) > 0 {
		return nil, unmodelled("a filter that sorts")
	}
	_, err := d.area(req.Filter.Range)
	return &sheets.Response{}, err
}
