package sheets

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/goferry/goferry/backends/sheets/internal/ecma"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// maxDueSpans is how many separate spans of the visible sheet one turn reads. That takes three requests.
func maxDueSpans(title string) int { return 3*rangesPerRead(title) - 2 }

// writeDue syncs as many due keys as one turn may.
func (c *syncCall) writeDue(ctx context.Context, s syncer) (syncStep, error) {
	if !s.st.places[s.sheets.Logical].locates(c.canonicalRef()) {
		if _, err := c.readCanonicalAt(ctx, s, nil); err != nil {
			return 0, err
		}
	}

	keys, spans := c.nextDue(s.st.places[s.sheets.Logical])
	from, to, err := c.readDue(ctx, s, keys, spans)
	if err != nil {
		return 0, err
	}
	to.show(from)

	next, synced := syncDone, s.Changed
	if len(keys) < len(c.due) {
		next, synced = syncWriteMore, outdated
	}
	s.tab, s.Cursor.Compared = to.tab, c.compared
	c.catchUp = true

	placed, err := s.write(ctx, to, synced)
	if err != nil {
		return 0, err
	}
	if !placed {
		c.compareAll(s.st)
		return syncWriteMore, s.commit(ctx, change{meta: s.meta(outdated)})
	}

	c.shown.keys = to.keysAfter(c.shown.keys)
	c.shown.header, c.shown.through = to.tab, to.gridRowsAfter()
	c.catchUp = next != syncDone
	for _, key := range keys {
		delete(c.due, key)
	}
	return next, nil
}

// nextDue returns the due keys of one turn, sorted, and the visible rows to read for them. New keys come first, in the
// order of the table, so that they do not wait for a bulk change of old rows. The others follow from the top.
func (c *syncCall) nextDue(canonical *places) ([]string, rowSpans) {
	shownAt := c.shown.rowsOf(c.due)
	last := len(c.shown.keys)
	ranks := make(map[string]int, len(c.due))
	for key := range c.due {
		ranks[key] = canonical.at(key)
		if rows := shownAt[key]; rows != nil {
			ranks[key] = canonical.last() + rows[0]
		}
	}
	keys := slices.SortedFunc(maps.Keys(ranks), func(a, b string) int { return cmp.Compare(ranks[a], ranks[b]) })

	// Writers wait while the rows of both sheets are read and written, so they are a third of a page.
	maxRows := max(1, min(c.visibleSizer.rows(), c.canonicalSizer.rows())/3)
	for n := min(len(keys), maxRows); ; n = n * 3 / 4 {
		rows := []int{last}
		for _, key := range keys[:n] {
			for _, at := range shownAt[key] {
				rows = append(rows, max(2, at-1), at, min(at+1, last))
			}
		}
		slices.Sort(rows)

		spans := joinSpans(slices.Compact(rows), maxDueSpans(c.visibleRef().title))
		if n <= 1 || spans.countAbove(last) <= 2*maxRows {
			return slices.Sorted(slices.Values(keys[:n])), spans
		}
	}
}

// joinSpans covers sorted rows with at most limit spans, by including the narrowest gaps between them.
func joinSpans(rows []int, limit int) rowSpans {
	for gap := 1; ; gap *= 2 {
		if spans := runsWithin(rows, gap); len(spans) <= limit {
			return spans
		}
	}
}

// rowsOf returns the rows of those keys that the sheet has.
func (s *keyScan) rowsOf(keys map[string]bool) map[string][]int {
	rows := map[string][]int{}
	for i, key := range s.keys {
		if keys[key] {
			rows[key] = append(rows[key], i+1)
		}
	}
	return rows
}

// readDue reads the rows of both sheets. The visible one comes last, so that the write follows its read at once.
func (c *syncCall) readDue(ctx context.Context, s syncer, keys []string, spans rowSpans) (from, to *table, err error) {
	from, err = c.readCanonicalAt(ctx, s, keys)
	if err != nil {
		return nil, nil, err
	}

	columns, _, _ := headerOf(c.shown.header)
	ranges := endRanges(c.visibleRef(), columns, len(c.shown.keys))
	for _, span := range spans {
		ranges = append(ranges, grid.RowSpan(s.tab.Title, span[0], span[1]))
	}
	tab, err := c.readVisibleAt(ctx, s, grid.Formulas, ranges)
	if err != nil {
		return nil, nil, err
	}

	to = c.visibleTable(tab, spans)
	if to == nil {
		return nil, nil, errShifted
	}
	if tab.Last() > to.last {
		c.shown.through = 0 // The next attempt reads the new keys.
		return nil, nil, errMoved
	}
	to.keys = append([]string{}, keys...) // With nil, the table would stand for all rows.
	return from, to, nil
}

// readCanonicalAt reads rows of the table as of the turn's commit, and gives s.st the table's positions.
func (c *syncCall) readCanonicalAt(ctx context.Context, s syncer, keys []string) (*table, error) {
	f := c.newFetch(keys)
	st, t, err := s.queue.fetchAt(ctx, s.st, f)
	switch {
	case err != nil:
		return nil, err
	case t == nil:
		return nil, errMoved // The next attempt reports that the sheet is gone.
	case t.drift != "":
		return nil, &Error{Code: CodeSchemaDrift, Sheet: s.sheets.Canonical, Detail: t.drift}
	}
	s.st, c.canonicalSizer = st, f.sizer
	return t, nil
}

func (c *syncCall) newFetch(keys []string) *rowFetch {
	ref := c.canonicalRef()
	ref.keys = keys
	return &rowFetch{ref: ref, mayWrite: true, sizer: c.canonicalSizer}
}

// visibleTable returns some rows of the visible sheet, or nil if they do not have the keys that are expected there.
func (c *syncCall) visibleTable(tab *grid.Tab, spans rowSpans) *table {
	if !sameHeader(c.shown.header, tab) {
		return nil
	}
	c.visibleSizer.learn(tab, grid.Formulas)

	ref := c.visibleRef()
	t := &table{name: ref.name, keyHeader: ref.keyHeader, tab: tab, rows: map[string]*tableRow{}, last: len(c.shown.keys), types: c.view.types}
	t.columns, _, _ = headerOf(tab)
	for at := range spans.all {
		key, _ := ecma.String(t.at(at, ref.keyHeader))
		switch {
		case at == 1: // The header is the last row of an empty sheet.
		case key != c.shown.keys[at-1]:
			return nil
		case key != "":
			t.addExisting(&tableRow{at: at, key: key})
		}
	}
	return t
}
