package sheets

import (
	"context"
	"errors"
	"slices"

	"github.com/goferry/goferry/backends/sheets/internal/ecma"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// readSheet reads all cells of a sheet, in pages if it is known to be large. It needs neither a header nor a fence.
//
// Each page repeats the last row of the previous one, and the read starts again if that differs. This detects
// deletions and most sorts, but proves nothing: a caller that acts on the absence of a key needs [Queue.readVisible].
func (q *Queue) readSheet(ctx context.Context, title string, detail grid.Detail) (*grid.Tab, error) {
	if !q.needsPages(title) {
		view, err := patiently(ctx, func(ctx context.Context) (*grid.View, error) {
			return q.client.ReadIn(ctx, detail, grid.Quote(title))
		})
		if err != nil {
			return nil, err
		}
		return view.Tabs[title], nil
	}

	for range maxRestarts {
		tab, err := q.joinPages(ctx, title, detail)
		if !errors.Is(err, errShifted) {
			return tab, err
		}
	}
	return nil, keptShifting(title)
}

// needsPages is [Queue.knownLarge] for any sheet, including the queue with its wide rows.
func (q *Queue) needsPages(title string) bool {
	return q.knownLarge(title) || title == queueTitle && q.client.Height(title) > widePageRows
}

func (q *Queue) joinPages(ctx context.Context, title string, detail grid.Detail) (*grid.Tab, error) {
	var sizer pageSizer
	var tab *grid.Tab
	for first := 1; tab == nil || first < tab.Rows; {
		last := first + sizer.rows()
		page, err := q.readSpan(ctx, title, detail, first, last)
		if err != nil {
			return nil, err
		}

		sizer.learn(page, detail)
		if tab != nil && (!sameHeader(tab, page) || !sameEntries(tab, page, first)) {
			return nil, errShifted
		}
		tab = tab.Extend(page)
		first = last
	}
	return tab, nil
}

// sameEntries reports whether a row is the same in two views, except for the results of formulas such as NOW().
func sameEntries(a, b *grid.Tab, at int) bool {
	for c := range a.Cols {
		if cell := a.Cell(at, c); cell.Formula == "" && !cell.Spilled && a.At(at, c) != b.At(at, c) {
			return false
		}
	}
	return true
}

// readSpan reads the header of a sheet and some consecutive rows. It returns errShifted if they are gone.
func (q *Queue) readSpan(ctx context.Context, title string, detail grid.Detail, first, last int) (*grid.Tab, error) {
	ctx, cancel := patient(ctx)
	defer cancel()

	view, err := q.client.ReadPage(ctx, detail, grid.RowRange(title, 1), grid.RowSpan(title, first, last))
	switch {
	case grid.Rejected(err), err == nil && view.Tabs[title] == nil:
		return nil, errShifted
	case err != nil:
		return nil, err
	}
	return view.Tabs[title], nil
}

// readVisible reads all cells of a visible sheet. If that took pages, a scan of the keys confirms that they have every
// row. It returns errMoved if they do not.
func (q *Queue) readVisible(ctx context.Context, ref tableRef, detail grid.Detail) (*table, error) {
	paged := q.knownLarge(ref.title)
	tab, err := q.readSheet(ctx, ref.title, detail)
	if err != nil || tab == nil {
		return nil, err
	}
	t := newTable(ref, tab)
	if !paged || ref.drift(tab) != "" {
		return t, nil
	}

	scan := keyScan{ref: ref}
	if err := q.scanKeys(ctx, &scan); err != nil {
		return nil, err
	}
	keys := make([]string, t.last)
	for at := 2; at <= t.last; at++ {
		keys[at-1], _ = ecma.String(t.at(at, ref.keyHeader))
	}
	if !slices.Equal(keys, scan.keys) {
		return nil, errMoved
	}
	return t, nil
}

// pagedTables is [Queue.wholeTables] for tables of which one is large. Of a canonical sheet it reads only the rows
// with the keys of its ref, if that has any.
func (q *Queue) pagedTables(ctx context.Context, st *state, detail grid.Detail, refs []tableRef) (map[string]*table, error) {
	tables := map[string]*table{}
	for _, ref := range refs {
		var t *table
		var err error
		if ref.visible {
			t, err = q.readVisible(ctx, ref, detail)
		} else {
			st, t, err = q.fetchAt(ctx, st, &rowFetch{ref: ref, whole: ref.keys == nil, mayWrite: true})
		}
		if err != nil {
			return nil, err
		}
		if t != nil {
			tables[ref.name] = t
		}
	}
	return tables, nil
}

// tablesToWiden returns what [addColumns] needs of both sheets, given their headers. Of large sheets those are enough,
// unless people already keep a column under one of the new headers.
func (q *Queue) tablesToWiden(ctx context.Context, v *view, canonical, visible *grid.Tab) (to, from *table, err error) {
	to = newTable(tableRef{keyHeader: v.sheets.Key}, canonical)
	from = newTable(tableRef{keyHeader: v.sheets.Key, visible: true}, visible)
	imports := slices.ContainsFunc(v.sheets.Columns, func(name string) bool {
		_, stored := to.columns[name]
		_, shown := from.columns[name]
		return shown && !stored
	})
	if v.large() && !imports && from.drift == "" {
		return to, from, nil
	}
	return q.twoTables(ctx, v, v.sheets.Key, grid.Formats)
}
