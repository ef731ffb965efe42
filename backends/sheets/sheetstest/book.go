package sheetstest

import (
	"regexp"
	"slices"
	"strings"

	"google.golang.org/api/sheets/v4"
)

// Formula is a cell's formula, with its leading "=". A HYPERLINK of two literal texts evaluates to
// its label. Other formulas are not computed: their effective value is the error #NAME?.
type Formula string

var hyperlink = regexp.MustCompile(`^=HYPERLINK\("[^"]*", *"([^"]*)"\)$`)

// computed returns the result of a formula that has one, and any other value unchanged.
func computed(v any) any {
	if c, ok := v.(Computed); ok && c.Value != nil {
		return c.Value
	}
	if f, ok := v.(Formula); ok {
		if m := hyperlink.FindStringSubmatch(string(f)); m != nil {
			return m[1]
		}
	}
	return v
}

// book is a spreadsheet at one moment. A published book never changes, so readers, stale reads and
// the next batch share it without a lock.
type book struct {
	id, title string
	zone      string
	tabs      []*tab
	metadata  []*entry
}

func (b *book) tab(id int64) *tab {
	for _, t := range b.tabs {
		if t.id == id {
			return t
		}
	}
	return nil
}

// titled finds a tab by its title. Its case does not matter, neither here nor in ranges: no two
// tabs of a book differ only in that.
func (b *book) titled(title string) *tab {
	for _, t := range b.tabs {
		if strings.EqualFold(t.title, title) {
			return t
		}
	}
	return nil
}

func (b *book) cells() int64 {
	var n int64
	for _, t := range b.tabs {
		n += int64(t.rows) * int64(t.cols)
	}
	return n
}

// tab is one sheet of a book: a grid of rows by cols of which data holds the part that was ever
// written. Missing rows and cells are blank. A cell is nil, a string, a float64, a bool, a
// [Formula] or a [Computed].
type tab struct {
	id         int64
	title      string
	hidden     bool
	rows, cols int
	// frozen rows and columns stay in sight when a person scrolls.
	frozenRows, frozenCols int
	data                   [][]any
	notes                  notes              // only of cells in data
	formats                notes              // the patterns of number formats
	merges                 []sheets.GridRange // never changed in place
	tables                 []namedTable       // never changed in place
	protected              []*sheets.ProtectedRange
}

func newTab(id int64, title string) *tab { return &tab{id: id, title: title, rows: 1000, cols: 26} }

func (t *tab) at(row, col int) any {
	if row < 0 || col < 0 || row >= len(t.data) || col >= len(t.data[row]) {
		return nil
	}
	return t.data[row][col]
}

// update rewrites n cells of a row. It copies the row first: published books share rows with
// drafts.
func (t *tab) update(row, col, n int, f func(i int, old any) any) {
	for len(t.data) <= row {
		t.data = append(t.data, nil)
	}
	cells := slices.Clone(t.data[row])
	for len(cells) < col+n {
		cells = append(cells, nil)
	}
	for i := range n {
		cells[col+i] = f(i, cells[col+i])
	}
	t.data[row] = cells
}

// lastRow returns the number of rows up to the last one with a value.
func (t *tab) lastRow() int {
	for r := len(t.data) - 1; r >= 0; r-- {
		if slices.ContainsFunc(t.data[r], func(c any) bool { return c != nil }) {
			return r + 1
		}
	}
	return 0
}

// draft is the copy of a book that one batch writes to. It is published when every request of the
// batch was applied, and dropped otherwise.
type draft struct {
	book
	traits  traits
	account string
	limit   int64
	random  func() int64
	// arrival is the book that the service saw when the request came in: where an append looks for
	// the end of its table.
	arrival *book
	// base is the book that the draft began as, and appended counts the rows of appendCells by tab.
	base     *book
	appended map[int64]int
	// owned holds the tabs that are copies already.
	owned map[*tab]bool
	// person says that a person makes the edits, and that protection does not stop them.
	person bool
}

// writable returns the tab, copied once for this draft.
func (d *draft) writable(id int64) (*tab, error) {
	i := slices.IndexFunc(d.tabs, func(t *tab) bool { return t.id == id })
	if i < 0 {
		return nil, invalid("No grid with id: %d", id)
	}
	if d.owned[d.tabs[i]] {
		return d.tabs[i], nil
	}
	t := *d.tabs[i]
	t.data = slices.Clone(t.data)
	t.protected = slices.Clone(t.protected)
	d.owned[&t] = true
	d.tabs[i] = &t
	return &t, nil
}

// unused draws an id that is not in use.
func (d *draft) unused(inUse func(int64) bool) int64 {
	for {
		if id := d.random(); !inUse(id) {
			return id
		}
	}
}

// fits refuses growth beyond the limit of cells in a spreadsheet.
func (d *draft) fits() error {
	if d.cells() > d.limit {
		return invalid("This action would increase the number of cells in the workbook above the limit of %d cells.", d.limit)
	}
	return nil
}

// text checks a text before it goes into a cell.
func (d *draft) text(s string) error {
	switch {
	case d.traits.refuseNUL && strings.ContainsRune(s, 0):
		return invalid("The text holds a character that is not allowed.")
	case d.traits.length(s) > maxCellLength:
		return invalid("Your input contains more than the maximum of %d characters in a single cell.", maxCellLength)
	}
	return nil
}
