package sheets

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// pagedSync is the sync of a large table, and what it keeps for the next one.
//
// Everything that grows with the table happens between turns, while writers go on: scanning the keys of both sheets,
// and comparing their rows. That work writes nothing and only marks keys as due, so it does no harm if it is out of
// date. A turn reads some due rows of both sheets again, and writes their differences.
//
// The checkpoint advances once no key is due. Earlier writes mark the sheet as outdated, so that the next process
// compares all rows if this one stops.
type pagedSync struct {
	shown  keyScan // the keys of the visible sheet, which follow this process's writes once the scan is done
	due    map[string]bool
	cursor cursor // the keys of the tasks above it are due or synced

	fullFrom int   // the next row of a comparison of all rows, 0 if none is under way
	catchUp  bool  // syncing the due keys, after that comparison, repairs an outdated sheet
	compared int64 // see compareSlices

	canonicalSizer, visibleSizer pageSizer
}

// syncCall is one call of [Queue.sync] for a large table.
type syncCall struct {
	*pagedSync
	queue  *Queue
	forced bool

	view     *view // of the last turn, nil before the first
	target   int64 // the commit that the sheet must show
	prepared bool  // prepare has succeeded
}

// syncStep is what a sync does after a turn.
type syncStep int

const (
	syncDone syncStep = iota
	syncWriteMore
	syncPrepare
)

// large reports whether one of the table's sheets must be read in pages.
func (v *view) large() bool {
	return isLarge(v.tabs.Tabs[v.sheets.Canonical]) || v.tab != nil && v.tab.Rows > maxUnpagedVisible
}

// syncsInPages reports whether a table is known to need [Queue.syncPaged].
func (q *Queue) syncsInPages(name string) bool {
	st := q.lastKnown()
	if _, large := q.largeRef(st, name); !large {
		return false
	}
	var policy EditPolicy
	_, _ = st.meta.load(editsKey+name, &policy) // The sync reports that.
	return !policy.imports()
}

// syncPaged is [Queue.sync] for a large table.
func (q *Queue) syncPaged(ctx context.Context, name string, asked int64, origin syncOrigin, turn turnFunc) error {
	t := q.large.named(name)
	if origin != syncOfRun {
		t.requestedSyncs.Add(1)
		defer t.requestedSyncs.Add(-1)
	}

	if t.syncing.Acquire(ctx, 1) != nil {
		return &Error{Code: CodeConflict, Sheet: name, Detail: q.withLastFailure("another sync of the table is still running"), Err: context.Cause(ctx)}
	}
	defer t.syncing.Release(1)

	// A comparison leaves the callers their quota, unless one of them is waiting for it.
	began := time.Now()
	yields := func() bool { return t.requestedSyncs.Load() == 0 && time.Since(began) < maxYield }

	call := syncCall{pagedSync: &t.sync, queue: q, forced: origin == syncForced}
	wrote := new(bool)
	for preparations := 0; preparations <= 2*maxRestarts; {
		var next syncStep
		err := turn(ctx, wrote, func(ctx context.Context) error {
			v, err := q.viewToSync(ctx, name, asked)
			if err == nil {
				next, err = call.inTurn(ctx, syncer{q, v, new(placedWrite)})
			}
			if errors.Is(err, errShifted) {
				call.forgetSheet()
				next, err = syncPrepare, nil
			}
			return err
		})
		if err != nil || next == syncDone {
			return err
		}

		if next == syncPrepare {
			preparations++
			err = call.prepare(grid.Yielding(ctx, yields))
		}
		if errors.Is(err, errShifted) {
			call.forgetSheet()
		} else if err != nil {
			return errorAfter(err, *wrote)
		}
	}
	return errorAfter(keptShifting(name), *wrote)
}

// forgetSheet drops what depends on the order of the visible rows.
func (p *pagedSync) forgetSheet() {
	p.shown = keyScan{}
	p.fullFrom = min(p.fullFrom, 2)
}

// inTurn does the part of the sync that no commit may come between.
func (c *syncCall) inTurn(ctx context.Context, s syncer) (syncStep, error) {
	if s.edits.imports() { // Another process has just turned that on.
		return syncDone, s.run(ctx, c.forced)
	}

	if c.view == nil {
		c.target = s.Changed
		if c.forced {
			c.compareAll(s.st)
		}
	}
	c.view = s.view
	if s.tab != nil && s.Synced >= c.target && !c.forced {
		return syncDone, nil
	}

	if err := c.checkSheet(ctx, s); err != nil {
		return 0, err
	}
	c.chooseCursor(s)

	located := s.st.places[s.sheets.Logical].locates(c.canonicalRef())
	if !c.shown.done || c.fullFrom > 0 || !c.prepared && (!located || c.sliceIsDue()) {
		return syncPrepare, nil
	}

	if err := c.followAppends(ctx, s); err != nil {
		return 0, err
	}
	if more, err := c.collectChanges(ctx, s); more || err != nil {
		return syncWriteMore, err
	}
	return c.writeDue(ctx, s)
}

func (c *syncCall) canonicalRef() tableRef {
	s := syncer{queue: c.queue, view: c.view}
	return tableRef{name: s.sheets.Logical, title: s.sheets.Canonical, keyHeader: s.key()}
}

func (c *syncCall) visibleRef() tableRef {
	ref := c.canonicalRef()
	ref.title, ref.visible = c.view.tab.Title, true
	return ref
}

// checkSheet adds the visible sheet, or the columns that it lacks.
func (c *syncCall) checkSheet(ctx context.Context, s syncer) error {
	if s.tab == nil {
		if err := s.queue.addVisible(ctx, s.view); err != nil {
			return err
		}
		c.compareAll(s.st)
	}

	if known := c.shown.header; known != nil && known.ID == s.tab.ID && visibleDrift(known, s.sheets.Columns) == "" {
		return nil
	}
	c.forgetSheet()

	const topRows = 100 // enough to say where a displaced header is
	top, err := c.readVisibleAt(ctx, s, grid.Values, []string{grid.RowSpan(s.tab.Title, 1, topRows)})
	if errors.Is(err, errShifted) {
		return errMoved
	}
	if err != nil {
		return err
	}
	if err := usable(top, s.key(), s.sheets.Columns...); err != nil {
		return err
	}

	columns := union([]string{s.key()}, s.sheets.Columns)
	missing := missingColumns(top, columns)
	if len(missing) == 0 {
		return nil
	}
	missing = append(missing, s.queue.config.table(s.sheets.Logical).formatMissingColumns(top, columns)...)
	s.Synced = outdated
	c.compareAll(s.st)
	return s.commit(ctx, change{requests: missing, meta: s.meta(outdated)})
}

// compareAll begins a comparison of all rows, which covers the tasks up to st.
func (p *pagedSync) compareAll(st *state) {
	p.shown, p.due = keyScan{}, map[string]bool{}
	p.cursor = cursor{}.advanced(st)
	p.fullFrom, p.catchUp = 2, true
}

// chooseCursor decides from where on the queue says what has changed. If it does not, all rows are compared.
func (c *syncCall) chooseCursor(s syncer) {
	if c.due == nil {
		c.due = map[string]bool{}
	}
	c.compared = max(c.compared, s.Cursor.Compared)

	stored := s.Synced != outdated && s.Cursor.valid(s.st.fence) && s.Cursor.Row <= s.st.tail+1
	own := c.cursor.valid(s.st.fence)
	switch {
	case stored:
		if !own || s.Cursor.Row > c.cursor.Row {
			c.cursor = s.Cursor
		}
		if !c.forced {
			c.fullFrom, c.catchUp = 0, false // Another process may have repaired the sheet.
		}
	case !own || !c.catchUp:
		c.compareAll(s.st)
	}
}

// followAppends reads the keys that other processes, or people, have added to the visible sheet.
func (c *syncCall) followAppends(ctx context.Context, s syncer) error {
	if s.tab.Rows == c.shown.through {
		return nil
	}

	known := len(c.shown.keys)
	if s.tab.Rows-c.shown.header.Rows > maxUnpaged {
		return errShifted
	}
	columns, _, _ := headerOf(c.shown.header)
	tab, err := c.readVisibleAt(ctx, s, grid.Values, endRanges(c.visibleRef(), columns, known))
	if err != nil {
		return err
	}
	if err := c.shown.absorb(tab, known); err != nil {
		return err
	}

	c.shown.header, c.shown.through = tab, tab.Rows
	return nil
}

// collectChanges marks the keys of one page of the queue as due, and reports whether there is another page.
func (c *syncCall) collectChanges(ctx context.Context, s syncer) (more bool, err error) {
	first := c.cursor.Row
	if first > s.st.tail {
		return false, nil
	}

	next := c.cursor.advanced(s.st)
	last := s.st.tail
	if next.Row-first > maxBacklog {
		next.Row = first + maxBacklog
		last, more = next.Row-1, true
	}
	view, err := s.queue.readAt(ctx, s.st, []string{changesSpan(first, last)})
	if err != nil {
		return false, err
	}

	expected := map[string]bool{}
	for key, op := range changesIn(view.Tabs[queueTitle], first, s.sheets.Logical) {
		if op != OpInsert && !c.due[key] && !c.catchUp {
			expected[key] = true
		}
		c.due[key] = true
	}
	c.cursor = next

	// Another process may have moved rows and left the last key in its place.
	if len(c.shown.rowsOf(expected)) < len(expected) {
		return false, errShifted
	}
	return more, nil
}

// changesSpan is [changesRange] up to a row.
func changesSpan(first, last int) string { return fmt.Sprint(changesRange(first), last) }

// readVisibleAt reads the header and further ranges of the visible sheet, as of the turn's commit.
func (c *syncCall) readVisibleAt(ctx context.Context, s syncer, detail grid.Detail, ranges []string) (*grid.Tab, error) {
	var all *grid.Tab
	for some := range slices.Chunk(ranges, rangesPerRead(s.tab.Title)) {
		view, err := s.queue.readAtIn(ctx, s.st, detail, append(some, grid.RowRange(s.tab.Title, 1)))
		if grid.Rejected(err) {
			_, err := s.queue.readAt(ctx, s.st, nil) // A stale view is no reason for a scan.
			return nil, cmp.Or(err, errShifted)
		}
		if err != nil {
			return nil, err
		}

		tab := view.Tabs[s.tab.Title]
		if tab == nil || tab.ID != s.tab.ID || c.shown.header != nil && !sameHeader(c.shown.header, tab) {
			return nil, errShifted
		}
		all = all.Extend(tab)
	}
	return all, nil
}

func (p *pagedSync) sliceIsDue() bool {
	return time.Since(time.Unix(p.compared, 0)).Abs() >= sliceEvery
}
