package sheets

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/goferry/goferry/backends/sheets/internal/ecma"
	"github.com/goferry/goferry/backends/sheets/internal/fence"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// Tables returns the tables that are set up, by name, with the columns that their canonical sheets
// have now and their stored types and [EditPolicy].
func (q *Queue) Tables(ctx context.Context) ([]Table, error) {
	st, err := q.read(ctx)
	if err != nil {
		return nil, err
	}
	var tables []Table
	var titles, ranges []string
	for _, name := range st.meta.logicals() {
		sheets, invalid := st.meta.mapping(name)
		if invalid != nil {
			return nil, invalid
		}
		t := Table{Name: name, Key: cmp.Or(q.keyHeader(*sheets), "id")}
		if _, invalid := st.meta.load(editsKey+name, &t.Edits); invalid != nil {
			return nil, invalid
		}
		if _, invalid := st.meta.load(typesKey+name, &t.Types); invalid != nil {
			return nil, invalid
		}
		tables = append(tables, t)
		titles, ranges = append(titles, sheets.Canonical), append(ranges, grid.RowRange(sheets.Canonical, 1))
	}
	if len(tables) == 0 {
		return nil, nil
	}
	view, err := patiently(ctx, func(ctx context.Context) (*grid.View, error) { return q.client.Read(ctx, ranges...) })
	if err != nil {
		return nil, errorOf(err)
	}
	for i, title := range titles {
		if tab := view.Tabs[title]; tab != nil {
			_, tables[i].Columns, _ = headerOf(tab)
		}
	}
	return tables, nil
}

// Finding is a problem in a queue's spreadsheet. It holds no payload and no key value.
type Finding struct {
	// Sheet is the sheet's title, or "" for the whole spreadsheet. Row is the row number, from 1,
	// or 0 if the problem is not in a single row.
	Sheet string
	Row   int
	// Problem says what is wrong, and Cure how to fix it.
	Problem, Cure string
	_             struct{}
}

// String formats the finding as one line.
func (f Finding) String() string {
	text := f.Problem + ": " + f.Cure
	if f.Row > 0 {
		text = fmt.Sprintf("row %d: %s", f.Row, text)
	}
	if f.Sheet != "" {
		text = f.Sheet + ": " + text
	}
	return text
}

// manyRows is how many rows the queue may have before that is a finding.
const manyRows = 50_000

// Examine looks for damage by users or other programs. It checks the fence, headers, keys, queue
// rows, table sheets, protections, sizes near the service's limits, and manual edits that a sync
// would overwrite or has rejected. It also reports values that do not fit their column's type, syncs
// that keep failing, and the first open transaction once it has waited for [Config].Lease.
//
// It reads the whole spreadsheet and writes nothing. A stale read can cause a false finding, so examine
// again before acting on one. An error means that the spreadsheet could not be read.
func (q *Queue) Examine(ctx context.Context) ([]Finding, error) {
	tabs, err := patiently(ctx, q.client.Tabs)
	if err != nil {
		return nil, errorOf(err)
	}
	e := &examination{queue: q, tabs: tabs}
	if tabs.Tabs[metaTitle] == nil && tabs.Tabs[queueTitle] == nil && tabs.Tabs[fence.Title] == nil {
		e.find("", 0, "there is no queue in this spreadsheet", "call Initialize")
		return e.findings, nil
	}
	for _, step := range []func(context.Context) error{e.fence, e.tables, e.rows} {
		if err := step(ctx); err != nil {
			return nil, errorOf(err)
		}
	}
	e.internal()
	e.sizes()
	return e.findings, nil
}

// examination is one run of [Queue.Examine].
type examination struct {
	queue    *Queue
	tabs     *grid.View // Without cells.
	findings []Finding
}

func (e *examination) find(sheet string, row int, problem, cure string) {
	e.findings = append(e.findings, Finding{Sheet: sheet, Row: row, Problem: problem, Cure: cure})
}

// read returns a view of ranges. Each read may take as long as another operation, because all of them
// together read the whole spreadsheet.
func (e *examination) read(ctx context.Context, ranges ...string) (*grid.View, error) {
	return patiently(ctx, func(ctx context.Context) (*grid.View, error) { return e.queue.client.Read(ctx, ranges...) })
}

// whole reads all of a sheet. It returns nil if there is none, which is a finding.
func (e *examination) whole(ctx context.Context, title, cure string) (*grid.Tab, error) {
	if e.tabs.Tabs[title] == nil {
		e.find(title, 0, "the sheet is gone", cure)
		return nil, nil
	}
	return e.queue.readSheet(ctx, title, grid.Values)
}

func (e *examination) fence(ctx context.Context) error {
	const cure = "stop all writers, then call RepairFence (sheetsq repair)"
	if e.tabs.Tabs[fence.Title] == nil {
		e.find(fence.Title, 0, "the sheet is gone", cure)
		return nil
	}
	e.queue.mu.Lock()
	seen := e.queue.seen
	e.queue.mu.Unlock()
	ranges := []string{fence.Range()}
	if e.tabs.Tabs[metaTitle] != nil {
		ranges = append(ranges, metaRange) // In one read, because every commit writes both.
	}
	view, err := e.read(ctx, ranges...)
	if err != nil {
		return err
	}
	var m mirror
	if meta := view.Tabs[metaTitle]; meta != nil {
		_, _ = decodeMeta(meta).load(fenceKey, &m) // If it cannot be read, it says nothing of the fence.
	}
	switch f, err := e.queue.fence.Decode(view); {
	case errors.Is(err, fence.ErrCopied):
		e.find(fence.Title, 0, "the spreadsheet is a copy of the one that the queue belongs to", "write to the original, or call RepairFence (sheetsq repair) to make a queue of the copy")
	case err != nil:
		e.find(fence.Title, 2, "the fence was edited", cure)
	case m.Number > f.Number || m.Epoch > f.Epoch:
		e.find(fence.Title, 2, "the fence went back: an old version was restored", cure)
	case f.Doubled:
		e.find(fence.Title, 2, doubled, doubledCure)
	case f.Number < seen:
		e.find("", 0, "the spreadsheet was restored to an earlier version, and the transactions since then are lost",
			"restore the latest version; or "+cure+", and rebuild the views that it holds")
	}
	return nil
}

// internal looks at who may see and edit the internal sheets.
func (e *examination) internal() {
	for _, tab := range e.sorted() {
		if !strings.HasPrefix(tab.Title, systemPrefix) {
			continue
		}
		switch {
		case tab.Protected:
			e.find(tab.Title, 0, "this account may not edit the sheet", "add it to the editors of the protected sheet, or run under the account that made it")
		case !tab.Guarded:
			e.find(tab.Title, 0, "the sheet is not protected", "call Initialize, or protect it")
		}
		if !tab.Hidden && !e.queue.config.ShowInternal {
			e.find(tab.Title, 0, "the sheet is not hidden", "call Initialize, or hide it")
		}
	}
}

func (e *examination) sorted() []*grid.Tab {
	return slices.SortedFunc(maps.Values(e.tabs.Tabs), func(a, b *grid.Tab) int { return cmp.Compare(a.Title, b.Title) })
}

func (e *examination) tables(ctx context.Context) error {
	const restore = "copy it back from a copy of an earlier version (restoring a version undoes later writes)"
	const restoreRow = "copy the row back from a copy of an earlier version (restoring a version undoes later writes)"
	tab, err := e.whole(ctx, metaTitle, restore)
	if tab == nil {
		return err
	}
	meta := decodeMeta(tab)
	if err := meta.checkFormat(); err != nil {
		return err
	}
	used := map[string]bool{}
	for _, name := range meta.logicals() {
		sheets, invalid := meta.mapping(name)
		if invalid != nil {
			e.find(metaTitle, invalid.Row, invalid.Detail, restoreRow)
			continue
		}
		used[sheets.Canonical] = true
		before := len(e.findings)
		if _, unready := meta.ready(name); unready != nil && unready.Code == CodeInvalidMeta {
			e.find(metaTitle, unready.Row, unready.Detail, restoreRow)
		} else if unready != nil {
			e.find(name, 0, unready.Detail, "call Initialize with the table")
		}
		key := cmp.Or(e.queue.keyHeader(*sheets), "id")
		if err := e.visible(ctx, *sheets, key); err != nil {
			return err
		}
		canonical, err := e.whole(ctx, sheets.Canonical, restore+"; to drop the table, remove its rows from "+metaTitle)
		if err != nil {
			return err
		}
		if canonical != nil {
			e.table(canonical, key)
		}
		if len(e.findings) == before {
			if err := e.compare(ctx, *sheets, key, sheetPair{meta: meta, canonical: canonical}); err != nil {
				return err
			}
		}
		e.failedSync(meta, *sheets)
	}
	for _, tab := range e.sorted() {
		if strings.HasPrefix(tab.Title, dataPrefix) && !used[tab.Title] {
			e.find(tab.Title, 0, "no table uses the sheet", "delete it if its rows are not needed")
		}
	}
	return nil
}

// visible looks for what stops the syncs of a visible sheet.
func (e *examination) visible(ctx context.Context, sheets sheetMapping, key string) error {
	shown := sheets.shown(e.tabs)
	if shown == nil {
		e.find(sheets.Projection, 0, "the visible sheet is gone", "call SyncProjection, which recreates it")
		return nil
	}
	if shown.Protected && !shown.HeaderOnly {
		e.find(shown.Title, 0, "this account may not edit the sheet", "add it to the editors of the protected ranges")
	}
	view, err := e.read(ctx, grid.RowRange(shown.Title, 1))
	if err != nil {
		return err
	}
	firstRow := view.Tabs[shown.Title]
	if drift, ok := errors.AsType[*Error](e.queue.checkHeader(ctx, firstRow, key, sheets.Columns)); ok {
		e.find(shown.Title, drift.Row, drift.Detail, headerCure(drift, firstRow, key, sheets.Columns))
	}
	return nil
}

// headerCure says how to correct a visible sheet that [usable] has refused with drift. If its first row is blank,
// tab must show the other rows too.
func headerCure(drift *Error, tab *grid.Tab, key string, columns []string) string {
	hasNoHeader := tab.Width(1) == 0 && displacedHeader(tab, key, columns) == 0
	repeatsHeader := visibleDrift(tab, nil, union(columns, []string{key})...) != ""

	switch {
	case hasNoHeader:
		return "write the header into row 1, or delete the sheet: SyncProjection recreates it"
	case drift.Row > 1:
		return "delete the rows above the header"
	case repeatsHeader:
		return "of the two columns with that header, rename or delete the one that was added"
	default:
		return "write the header again, in any column, or delete the sheet: SyncProjection recreates it"
	}
}

// table looks at the header and the rows of a canonical sheet.
func (e *examination) table(tab *grid.Tab, keyHeader string) {
	columns, _, drift := headerOf(tab)
	key, hasKey := columns[keyHeader]
	version, hasVersion := columns[versionHeader]
	if drift == "" && !(hasKey && hasVersion) {
		drift = fmt.Sprintf("the header lacks %q or %q", keyHeader, versionHeader)
	}
	if drift != "" {
		e.find(tab.Title, 1, drift, "copy the header back from a copy of an earlier version (restoring a version undoes later writes)")
		return
	}
	first := map[string]int{}
	for at := 2; at <= tab.Last(); at++ {
		text, ok := ecma.String(tab.At(at, key))
		_, number := ecma.Finite(tab.At(at, version))
		switch {
		case !ok:
			e.find(tab.Title, at, "the key is the error of a formula", "write the key as text")
		case text == "" && tab.At(at, version) != nil:
			e.find(tab.Title, at, "the key is blank", "write the key, or delete the row")
		case text == "":
		case first[text] > 0:
			e.find(tab.Title, at, fmt.Sprintf("the key is that of row %d, too", first[text]), "delete one of the rows")
		case !number:
			e.find(tab.Title, at, versionHeader+" is not a number", "write the number that it had, or 1")
		}
		if first[text] == 0 {
			first[text] = at
		}
	}
}

// rows looks at the queue.
func (e *examination) rows(ctx context.Context) error {
	tab, err := e.whole(ctx, queueTitle, "copy it back from a copy of an earlier version (restoring a version undoes later writes)")
	if tab == nil {
		return err
	}
	if !slices.Equal(tab.Row(1, len(queueHeader)), anyTexts(queueHeader)) {
		e.find(queueTitle, 1, "the header is not the queue's", "copy it back from a copy of an earlier version (restoring a version undoes later writes)")
		return nil
	}
	rows, _ := decodeRows(tab, 2)
	for _, r := range rows {
		switch {
		case r.transaction == "":
			e.find(queueTitle, r.at, "the row belongs to no transaction", "copy it back from a copy of an earlier version (restoring a version undoes later writes), or delete it")
		case r.problem != "":
			e.find(queueTitle, r.at, r.problem, "copy the row back from a copy of an earlier version (restoring a version undoes later writes), or discard its transaction when that has failed")
		}
	}
	e.head(rows)
	old := func(r queueRow) bool {
		return r.status.terminal() && !r.unhandled() && time.Since(r.updated) > defaultRetention+minRetention
	}
	if len(rows) > manyRows && slices.ContainsFunc(rows, old) {
		e.find(queueTitle, 0, fmt.Sprintf("the queue has %d rows", len(rows)), "call Cleanup regularly")
	}
	return nil
}

func (e *examination) sizes() {
	cells := e.tabs.Cells()
	limit := grid.CellLimit(cells)
	if cells > limit/5*4 {
		e.find("", 0, fmt.Sprintf("%d of %d cells are in use, blank ones included", cells, limit), "delete blank rows and columns, or call Cleanup")
	}
}
