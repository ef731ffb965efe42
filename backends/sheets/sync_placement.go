package sheets

import (
	"context"
	"maps"
	"slices"

	"github.com/goferry/goferry/backends/sheets/internal/ecma"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// syncLog is the row of the meta sheet that says what in a visible sheet may be a sync's own doing.
// Writes address cells by position, so they miss if people move rows or columns after the read. The
// log is stored by the same batch as the write, and cleared once a response has shown its placement.
// It is a row of its own because earlier releases drop unknown fields of projectionState.
type syncLog struct {
	// Shown is how many rows the table had at the last sync. New rows are appended, so those further
	// down have never been in the sheet.
	Shown int `json:"shown,omitempty"`
	// Write is the commit of the last unverified write, 0 if there is none.
	Write int64 `json:"write,omitempty"`
	// Keys has the key digests of the rows whose cells unverified writes were to change, and Many says
	// that there are more.
	Keys []string `json:"keys,omitempty"`
	Many bool     `json:"many,omitempty"`
	// Rows is how many rows with values the last write was to leave, if it removed any.
	Rows int `json:"rows,omitempty"`
	// Columns were added to the sheet and may not be filled yet.
	Columns []string `json:"columns,omitempty"`
	// Cursor is that of the last checkpoint, while the sheet is outdated.
	Cursor cursor `json:"cursor,omitzero"`
}

const (
	maxLogKeys = 500
	logSize    = maxLogKeys * (digestSize + len(`\"\",`)) // bytes in a request
)

// adding records which of columns the visible sheet lacks.
func (l *syncLog) adding(visible *table, columns []string) {
	for _, name := range columns {
		if _, ok := visible.columns[name]; !ok {
			l.Columns = union(l.Columns, []string{name})
		}
	}
}

// writing adds the changes of a visible sheet to those that are still unverified.
func (l *syncLog) writing(canonical, visible *table, commit int64) {
	left, removes := visible.filledRows(visible.shared(canonical)), false
	for _, row := range visible.order {
		if row.gone || row.key == "" && row.at > 0 {
			left, removes = left-1, true
		} else if row.at == 0 && row.key != "" {
			left++
		}
		cells := maps.Clone(row.write)
		delete(cells, stampHeader)
		delete(cells, noteHeader)
		if len(cells) > 0 || row.gone {
			l.doubt(visible.keyAsRead(row))
		}
	}
	if l.Write, l.Rows = commit, 0; removes {
		l.Rows = left
	}
}

func (l *syncLog) doubt(key string) {
	if l.Many || slices.Contains(l.Keys, digest(key)) {
		return
	}
	if l.Many = len(l.Keys) == maxLogKeys; !l.Many {
		l.Keys = append(l.Keys, digest(key))
	}
}

// filledRows counts the rows below the header that have a value in one of the columns.
func (t *table) filledRows(headers []string) (n int) {
	for at := t.tab.Last(); at > 1; at-- {
		if slices.ContainsFunc(headers, func(name string) bool { return t.at(at, name) != nil }) {
			n++
		}
	}
	return n
}

// keyAsRead returns the key of a row, also if it is about to be cleared.
func (t *table) keyAsRead(row *tableRow) string {
	if row.at == 0 {
		return row.key
	}
	key, _ := ecma.String(t.at(row.at, t.keyHeader))
	return key
}

// placedWrite is a write whose response has shown its placement, although the stored log may not say
// so yet. Without it, losing the next commit to another process would put people's edits in doubt.
type placedWrite struct {
	log    string // as the write stored it
	verify func(*view)
}

// remember calls verify now, and in later attempts as long as the stored log stays the same.
func (p *placedWrite) remember(v *view, verify func(*view)) {
	*p = placedWrite{v.st.meta.rows[logKey+v.sheets.Logical].text, verify}
	verify(v)
	v.unsaved = true
}

func (p *placedWrite) recall(v *view) {
	sameSheet := v.tab != nil && v.sheets.ProjectionID != nil && v.tab.ID == *v.sheets.ProjectionID
	if p.verify != nil && sameSheet && v.st.meta.rows[logKey+v.sheets.Logical].text == p.log {
		p.remember(v, p.verify)
	}
}

// commitPlaced commits ch, which leaves the visible sheet as to describes it. It reports whether the
// response shows the columns and the rows where they must be. It is false if the response was lost.
func (s syncer) commitPlaced(ctx context.Context, ch change, to *table) (placed bool, err error) {
	keys, rowsStayed := to.lookAgain(), to.undisturbed
	if to.keys == nil { // Next to a full read, the whole key column costs little.
		keys, rowsStayed = []string{grid.ColumnRange(to.tab.Title, to.columns[to.keyHeader], 1, 0)}, to.inPlace
	}
	ch.sendOnce, ch.readBack = true, append(keys, grid.RowRange(to.tab.Title, 1))
	ch.onReadBack = func(view *grid.View) { placed = view != nil && to.columnsStayed(view) && rowsStayed(view) }
	err = s.commit(ctx, ch)
	return placed, err
}

func (t *table) columnsStayed(view *grid.View) bool {
	tab, width := view.Tabs[t.tab.Title], t.tab.Width(1)
	return tab != nil && tab.ID == t.tab.ID && slices.Equal(tab.Row(1, width), t.tab.Row(1, width))
}

// inPlace is [table.undisturbed] for a view of the whole key column. It also detects that a distant
// row was swapped with one that the write removed.
func (t *table) inPlace(view *grid.View) bool {
	tab, removed := view.Tabs[t.tab.Title], map[string]bool{}
	for _, row := range t.order {
		if row.gone || row.key == "" {
			removed[t.keyAsRead(row)] = true
		}
	}
	if len(removed) > 0 && tab.Rows != t.gridRowsAfter() { // A keyless row may have taken the place of one.
		return false
	}
	_, keys := t.aftermath()
	for at := range max(tab.Last(), slices.Max(slices.Collect(maps.Keys(keys)))) {
		got, _ := ecma.String(tab.At(at+1, t.columns[t.keyHeader]))
		if want, known := keys[at+1]; known && got != want || !known && got != "" && removed[got] {
			return false
		}
	}
	return true
}

// gridRowsAfter returns the height of the grid once t is written.
func (t *table) gridRowsAfter() int {
	rows := int64(t.tab.Rows)
	for _, r := range t.requests() {
		switch {
		case r.AppendDimension != nil:
			rows += r.AppendDimension.Length
		case r.InsertDimension != nil:
			rows += r.InsertDimension.Range.EndIndex - r.InsertDimension.Range.StartIndex
		case r.DeleteDimension != nil:
			rows -= r.DeleteDimension.Range.EndIndex - r.DeleteDimension.Range.StartIndex
		}
	}
	return int(rows)
}
