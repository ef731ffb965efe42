package grid

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"
)

// RowSpan returns the A1 range of whole rows. It must begin within the grid, and may end below it.
func RowSpan(title string, first, last int) string {
	return fmt.Sprintf("%s!%d:%d", Quote(title), first, last)
}

// ReadPage is [Client.ReadBulk] with more detail.
func (c *Client) ReadPage(ctx context.Context, detail Detail, ranges ...string) (*View, error) {
	return c.readIn(ctx, detail, ranges, func(time.Time) {})
}

// heights remembers how many rows the grids had.
type heights struct {
	mu      sync.Mutex
	byTitle map[string]int // guarded by mu
}

// note records the sheets of a view, and returns the view.
func (h *heights) note(view *View) *View {
	h.mu.Lock()
	defer h.mu.Unlock()

	if h.byTitle == nil {
		h.byTitle = map[string]int{}
	}
	for title, tab := range view.Tabs {
		h.byTitle[title] = tab.Rows
	}
	return view
}

// Height returns the number of rows that a sheet's grid had in the last response that showed it, or 0 if none
// did. It does no I/O.
func (c *Client) Height(title string) int {
	c.heights.mu.Lock()
	defer c.heights.mu.Unlock()
	return c.heights.byTitle[title]
}

// cellCosts has the bytes of JSON around a cell's value, and how often a response repeats the value.
var cellCosts = [...]struct{ frame, copies int }{Values: {38, 1}, Formulas: {60, 1}, Formats: {110, 3}}

// RowBytes estimates the average size of the rows below the header in the response that t came from. It ignores
// blank rows, and returns 0 if there are no others.
func (t *Tab) RowBytes(detail Detail) int {
	total := 0
	rows := map[int]bool{}
	for _, b := range t.blocks {
		for r, cells := range b.cells {
			if b.row+r == 0 || blank(cells) {
				continue
			}

			rows[b.row+r] = true
			total += ResponseBytes(cells, detail)
		}
	}
	for _, cell := range t.cells {
		total += len(cell.Formula)
	}
	return total / max(1, len(rows))
}

// ResponseBytes estimates the size of one row in a response, without its formulas.
func ResponseBytes(cells []any, detail Detail) int {
	const rowFrame, blankCell = 14, 3

	cost := cellCosts[detail]
	total := rowFrame
	for _, v := range cells {
		if v == nil {
			total += blankCell
		} else {
			total += cost.frame + cost.copies*valueBytes(v)
		}
	}
	return total
}

// valueBytes estimates the length of a value in JSON.
func valueBytes(v any) int {
	text, isText := v.(string)
	if !isText {
		return 8
	}

	size := len(text)
	for _, c := range []byte(text) {
		switch c {
		case '"', '\\', '\n':
			size++
		case '<', '>', '&':
			size += 5
		}
	}
	return size
}

// Extend adds the cells of a later page of the same sheet, which was read in the same detail, and returns t, which
// then no longer shows one moment. If t is nil it returns page.
func (t *Tab) Extend(page *Tab) *Tab {
	if t == nil {
		return page
	}

	t.Rows = page.Rows
	t.blocks = append(t.blocks, page.blocks...)
	t.merges = append(t.merges, page.merges...)
	t.tables = append(t.tables, page.tables...)
	maps.Copy(t.cells, page.cells)
	return t
}

// WithRows returns a sheet with the properties of t that shows only the given rows, by their numbers.
func (t *Tab) WithRows(rows map[int][]any) *Tab {
	tab := &Tab{ID: t.ID, Title: t.Title, Hidden: t.Hidden, Rows: t.Rows, Cols: t.Cols}

	// A lookup takes longer with each block, so only a wide gap begins another one.
	const maxGap = 1000
	for _, at := range slices.Sorted(maps.Keys(rows)) {
		if len(tab.blocks) == 0 || at-tab.blocks[len(tab.blocks)-1].end() > maxGap {
			tab.blocks = append(tab.blocks, block{row: at - 1})
		}
		b := &tab.blocks[len(tab.blocks)-1]
		b.cells = append(b.cells, make([][]any, at-1-b.end())...)
		b.cells = append(b.cells, rows[at])
	}
	return tab
}

// end returns the number of the block's last row.
func (b block) end() int { return b.row + len(b.cells) }
