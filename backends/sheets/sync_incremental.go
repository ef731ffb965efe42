package sheets

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// The limits of an incremental sync. Beyond them a sync compares all rows.
const (
	compareEvery = 15 * time.Minute
	smallTable   = 500    // rows up to which one full read is cheaper than an extra request
	maxBacklog   = 10_000 // queue rows since the last sync
	maxRuns      = 40     // ranges per sheet that fit the URL of a request
)

// located is where the rows of a visible sheet were when its checkpoint was synced.
type located struct {
	places *places
	synced int64
}

// changesRange returns the range of the queue that changesIn needs, from a row on.
func changesRange(from int) string { return fmt.Sprintf("%s!E%d:I", grid.Quote(queueTitle), from) }

// opEdit stands for the changes of a key if the last one was imported from the visible sheet.
const opEdit Operation = "edit"

// changesIn returns the first operation applied to each key of a table, from a row of the queue on. It
// returns opEdit only if the view also shows the transaction IDs.
func changesIn(queue *grid.Tab, from int, name string) map[string]Operation {
	changes := map[string]Operation{}
	rows, _ := decodeRows(queue, from)
	for _, r := range rows {
		switch key := r.task.KeyValue; {
		case r.task.Sheet != name || r.status != StatusDone:
		case strings.HasPrefix(r.transaction, editPrefix):
			changes[key] = opEdit
		case changes[key] == "":
			changes[key] = r.task.Operation
		}
	}
	return changes
}

// changes returns the keys that transactions changed since the last sync, or nil if they are unknown.
func (s syncer) changes(ctx context.Context) (map[string]Operation, error) {
	from, valid := s.Cursor.Row, s.Cursor.valid(s.st.fence)
	ranges := []string{changesRange(from)}
	switch {
	case !s.behind(), valid && from == s.st.tail+1:
		return map[string]Operation{}, nil
	case !valid || from > s.st.tail:
		return nil, nil
	case s.edits.imports():
		ranges = append(ranges, grid.ColumnRange(queueTitle, columnTransactionID, from, 0))
	case s.st.tail-from > maxBacklog:
		return nil, nil
	}
	view, err := s.queue.readAt(ctx, s.st, ranges)
	if err != nil {
		return nil, err
	}
	return changesIn(view.Tabs[queueTitle], s.Cursor.Row, s.sheets.Logical), nil
}

// readChanged reads the rows of both sheets that transactions changed since the last sync. It
// returns no tables if a full comparison is due, or needed because the sheets are irregular.
func (s syncer) readChanged(ctx context.Context) (from, to *table, err error) {
	if s.tabs.Tabs[s.sheets.Canonical].Rows <= smallTable || time.Since(time.Unix(s.Cursor.Compared, 0)).Abs() >= compareEvery {
		return nil, nil, nil
	}
	changes, err := s.changes(ctx)
	if len(changes) == 0 {
		return nil, nil, err
	}
	canonical, visible := s.readers(slices.Sorted(maps.Keys(changes)))
	for range 3 { // The headers, the keys, the rows. A process that synced last needs only the rows.
		a, b := canonical.ranges(), visible.ranges()
		if len(a) > maxRuns || len(b) > min(maxRuns, rangesPerRead(s.tab.Title)) {
			break
		}
		view, err := s.queue.readAtIn(ctx, s.st, grid.Formulas, append(a, b...))
		if grid.Rejected(err) {
			break // Rows are gone.
		}
		if err != nil {
			return nil, nil, err
		}
		from, to = canonical.see(view), visible.see(view)
		s.keep(canonical.places, located{visible.places, s.Synced})
		if from != nil && to != nil && to.tab.ID == s.tab.ID && visibleDrift(to.tab, s.sheets.Columns) == "" {
			s.tab, to.types = to.tab, s.types
			return from, to, nil
		}
	}
	return nil, nil, nil
}

// readers returns readers of the keys in both sheets, with the row positions that are still valid.
func (s syncer) readers(keys []string) (canonical, visible *rowReader) {
	ref := tableRef{name: s.sheets.Logical, title: s.sheets.Canonical, keyHeader: s.key(), keys: keys}
	canonical = newRowReader(ref, s.st.places[ref.name])
	last := s.queue.located[ref.name]
	if last.places != nil && last.synced != s.Synced { // Another process has synced since.
		last.places = last.places.headerOnly()
	}
	ref.title, ref.visible = s.tab.Title, true
	return canonical, newRowReader(ref, last.places)
}

// keep stores row positions for later syncs.
func (s syncer) keep(canonical *places, visible located) {
	next := *s.st
	next.places = map[string]*places{}
	maps.Copy(next.places, s.st.places)
	next.places[s.sheets.Logical], s.queue.located[s.sheets.Logical] = canonical, visible
	s.queue.keep(&next)
	s.st = &next
}

// remember stores the row positions that a sync has left.
func (s syncer) remember(from, to *table) {
	canonical, keys := s.st.places[from.name], make([]string, to.last)
	if to.keys == nil {
		canonical = from.placesAfter(make([]string, from.last))
	} else {
		copy(keys, s.queue.located[from.name].places.keys)
	}
	s.keep(canonical, located{to.placesAfter(keys), s.Changed})
}

// placesAfter returns the row positions once t is written. keys has an element for each row of the
// sheet, with the keys of the rows that t does not hold. It is overwritten.
func (t *table) placesAfter(keys []string) *places {
	p := &places{title: t.tab.Title, keyHeader: t.keyHeader, columns: t.columns, keys: t.keysAfter(keys), disproved: new(atomic.Bool)}
	p.rows = make(map[string]int, len(p.keys))
	for i, key := range p.keys {
		p.rows[key] = i + 1
	}
	return p
}

// keysAfter returns the key of each row once t is written. keys is as for [table.placesAfter].
func (t *table) keysAfter(keys []string) []string {
	gone := map[int]bool{}
	for _, row := range t.order {
		if row.at == 0 {
			keys = append(keys, row.key)
		} else {
			keys[row.at-1], gone[row.at-1] = row.key, row.gone
		}
	}
	kept := keys[:0]
	for i, key := range keys {
		if !gone[i] {
			kept = append(kept, key)
		}
	}
	return kept
}

// rowReader reads whole rows of one sheet by key, in as many steps as it needs to find them.
type rowReader struct {
	ref    tableRef
	places *places
}

func newRowReader(ref tableRef, known *places) *rowReader {
	if known == nil || known.title != ref.title || known.keyHeader != ref.keyHeader {
		known = &places{title: ref.title, keyHeader: ref.keyHeader}
	}
	return &rowReader{ref, known}
}

// ranges returns what the next step reads.
func (r *rowReader) ranges() []string {
	p := r.places
	ranges := p.ranges(nil)
	if p.rows != nil {
		for _, run := range runs(p.around(r.ref.keys)) {
			ranges = append(ranges, fmt.Sprintf("%s!%d:%d", grid.Quote(p.title), run[0], run[1]))
		}
	}
	return ranges
}

// see returns the rows from a view of the ranges, or nil if another step is needed.
func (r *rowReader) see(view *grid.View) (t *table) {
	asked := r.places
	if tab := view.Tabs[r.ref.title]; tab != nil {
		r.places, t = asked.see(r.ref, tab)
	}
	if r.places != asked {
		return nil
	}
	return t
}
