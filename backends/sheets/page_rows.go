package sheets

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/goferry/goferry/backends/sheets/internal/ecma"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// maxBodyRanges is how many ranges a request names in its body.
const maxBodyRanges = 2500

// rowFetch reads rows of a large canonical sheet in pages, while transactions change it.
//
// Which keys exist is decided by the table's positions, never by what a page lacks. A wanted row stays missing until
// a page has shown it in its place, and is missing again once a task changes it. So when none is missing, the rows are
// those of the last page's commit. A key in another place means a manual edit, and the fetch starts again after a scan.
type rowFetch struct {
	ref        tableRef // its keys are the wanted ones
	whole      bool     // all rows are wanted
	neighbours bool     // the rows around the wanted ones are too, for [table.undisturbed]
	columns    []string // the headers that are wanted besides the key and the version; nil for all
	mayWrite   bool     // scattered rows may be read by [Queue.readByWrite]
	mayBeStale bool     // a row is not read again after an update, so the rows need not be those of one commit
	sizer      pageSizer

	meta     *metaSheet
	places   *places // as of trail; nil if the fetch has to start
	trail    trail
	latest   *grid.Tab        // the last page
	rows     map[string][]any // by key
	missing  map[string]bool
	slack    int  // how far above its rows a page begins, because transactions are deleting rows
	complete bool // the last page left nothing missing, and showed the end of the table
}

// rowRequest is what a fetch asks for in one page.
type rowRequest struct {
	spans  rowSpans
	ranges []string
	// end is the row from which on the page shows all keys. It is 0 unless the page asks for every missing row.
	end int
}

// fetchAt completes f, and returns the rows as the commit of st left them, and st with the table's positions. It
// returns errMoved if there is a newer commit. The table is nil if its sheet is gone.
func (q *Queue) fetchAt(ctx context.Context, st *state, f *rowFetch) (*state, *table, error) {
	err := q.fetch(ctx, st, f, func() bool { return f.complete || f.trail.fence.Number > st.fence.Number })
	switch {
	case isDamage(err) && errorOf(err).Sheet == f.ref.title:
		return st, damagedTable(f.ref, errorOf(err)), nil
	case err != nil:
		return nil, nil, err
	case f.trail.fence.Number != st.fence.Number || f.trail.fence.Token != st.fence.Token:
		q.outdate(st)
		return nil, nil, errMoved
	}

	next := *st
	next.setPlaces(f.ref.name, f.places)
	q.keep(&next)
	return &next, f.table(), nil
}

func damagedTable(ref tableRef, damage *Error) *table {
	if damage.Code == CodeSheetNotFound {
		return nil
	}
	return &table{name: ref.name, keyHeader: ref.keyHeader, tab: &grid.Tab{Title: ref.title}, drift: damage.Detail}
}

// fetch reads pages until enough reports true. If f has not started, it uses the positions that st has.
func (q *Queue) fetch(ctx context.Context, st *state, f *rowFetch, enough func() bool) error {
	for range maxRestarts {
		if f.places == nil {
			if err := f.start(ctx, q, st); err != nil {
				return err
			}
		}

		err := f.readUntil(ctx, q, enough)
		if !mustRestart(err) {
			return err
		}

		f.places = nil
		st, err = q.fresh(ctx)
		if err != nil {
			return err
		}
	}
	return keptShifting(f.ref.title)
}

func (f *rowFetch) start(ctx context.Context, q *Queue, st *state) (err error) {
	f.meta, f.places, f.trail = st.meta, st.places[f.ref.name], trailOf(st)
	if !f.places.locates(f.ref) {
		f.places, f.trail, err = q.scanned(ctx, st, f.ref)
	}
	if err == nil {
		f.forgetRows()
	}
	return err
}

// forgetRows makes all wanted rows missing.
func (f *rowFetch) forgetRows() {
	f.rows, f.missing, f.complete = map[string][]any{}, map[string]bool{}, false
	if f.whole {
		f.miss(f.places.keys...)
		f.miss(f.places.added...)
	}
	f.miss(f.ref.keys...)
	f.missNeighbours()
}

// miss notes that the rows with these keys have to be read, if they exist.
func (f *rowFetch) miss(keys ...string) {
	for _, key := range keys {
		delete(f.rows, key)
		delete(f.missing, key)
		if key != "" && f.places.at(key) > 0 {
			f.missing[key] = true
		}
	}
}

func (f *rowFetch) missNeighbours() {
	if !f.neighbours {
		return
	}
	for _, at := range f.places.around(f.ref.keys) {
		if key := f.places.key(at); f.rows[key] == nil {
			f.miss(key)
		}
	}
}

// readUntil gives up if writers change rows as fast as it reads them.
func (f *rowFetch) readUntil(ctx context.Context, q *Queue, enough func() bool) error {
	fewest, progressAt := len(f.missing), time.Now()
	for !enough() {
		if time.Since(progressAt) > patience {
			return errMoved
		}

		request := f.nextRequest()
		read := rangeReader(q.client.ReadBulk)
		if len(request.ranges) > maxRanges && f.mayWrite {
			read = q.readByWrite(f.meta)
		}
		page, err := q.nextPage(ctx, f.trail, f.ref, read, request.ranges)
		if err != nil {
			return err
		}
		if err := f.see(page, request); err != nil {
			return err
		}

		if len(f.missing) < fewest {
			fewest, progressAt = len(f.missing), time.Now()
		}
	}
	return nil
}

func (f *rowFetch) nextRequest() rowRequest {
	rows := make([]int, 0, len(f.missing))
	for key := range f.missing {
		rows = append(rows, f.places.at(key))
	}
	slices.Sort(rows)

	columns := f.columnSpans()
	limit := maxRanges
	if f.mayWrite {
		limit = maxBodyRanges
	}

	// The slack may take a quarter of the page for the spans, and another for the end of the table.
	quarter := f.sizer.rows() / 4
	maxRows := f.sizer.rows()
	if f.slack > 0 {
		maxRows -= 2 * quarter
	}
	spans, covered := firstSpans(rows, maxRows, max(1, limit/len(columns)))
	for i := range spans {
		spans[i][0] = max(2, spans[i][0]-min(f.slack, quarter/len(spans)))
	}

	r := rowRequest{spans: spans}
	title := grid.Quote(f.ref.title)
	for _, c := range columns {
		left, right := grid.Column(c[0]), grid.Column(c[1])
		for _, span := range spans {
			r.ranges = append(r.ranges, fmt.Sprintf("%s!%s%d:%s%d", title, left, span[0], right, span[1]))
		}
		if covered == len(rows) {
			r.end = max(1, f.places.last()-min(f.slack, quarter))
			r.ranges = append(r.ranges, fmt.Sprintf("%s!%s%d:%s%d", title, left, r.end, right, r.end+maxCommitRows))
		}
	}
	return r
}

// columnSpans returns the runs of wanted columns.
func (f *rowFetch) columnSpans() [][2]int {
	var wanted []int
	for header, c := range f.places.columns {
		if f.ref.selects(f.columns, header) {
			wanted = append(wanted, c)
		}
	}
	slices.Sort(wanted)
	spans, _ := firstSpans(wanted, len(wanted), len(wanted))
	return spans
}

// selects reports whether a read of some columns, or of all if they are nil, includes the one with this header.
func (r tableRef) selects(columns []string, header string) bool {
	return columns == nil || header == r.keyHeader || header == versionHeader || slices.Contains(columns, header)
}

// see takes the rows of a page. After an error for which [mustRestart] holds, f has to start again.
func (f *rowFetch) see(page tablePage, r rowRequest) error {
	before := f.places
	err := f.absorb(page, r)
	if errors.Is(err, errShifted) {
		before.disproved.Store(true)
	}
	return err
}

func (f *rowFetch) absorb(page tablePage, r rowRequest) error {
	f.places, f.trail, f.latest, f.complete = f.places.after(page.tasks), page.trail, page.tab, false
	f.slack = min(max(f.slack, 2*page.count(OpDelete)), maxCommitRows/2)
	columns, _, _ := headerOf(page.tab)
	last := f.places.last()
	switch {
	case f.places.rows == nil, page.tab.Rows < last, page.tab.Last() > last:
		return errShifted
	case f.ref.drift(page.tab) != "", !sameColumn(columns, f.places.columns, f.ref.keyHeader):
		return errShifted
	case !maps.Equal(columns, f.places.columns):
		renamed := *f.places
		renamed.columns = columns
		f.places = &renamed
		f.forgetRows()
		return nil
	}

	for _, task := range page.tasks {
		if f.mayBeStale && task.task.Operation == OpUpdate {
			continue
		}

		key := task.task.KeyValue
		_, wanted := slices.BinarySearch(f.ref.keys, key)
		if wanted || f.whole || f.missing[key] || f.rows[key] != nil {
			f.miss(key)
		}
	}
	f.missNeighbours()

	if page.refusal != nil {
		if page.count(OpDelete) > 0 {
			return nil // A range began below the new end of the grid.
		}
		return page.refusal
	}

	f.sizer.learn(page.tab, grid.Values)
	spans := r.spans
	if r.end > 0 {
		spans = append(spans, [2]int{max(2, r.end), min(last, r.end+maxCommitRows)})
	}
	if !f.take(page.tab, spans) {
		return errShifted
	}
	f.complete = len(f.missing) == 0 && r.end > 0 && r.end <= last && last < r.end+maxCommitRows
	return nil
}

// take keeps the missing rows among spans. It reports whether every key is in its place.
func (f *rowFetch) take(tab *grid.Tab, spans rowSpans) bool {
	keyColumn, width := f.places.columns[f.ref.keyHeader], tab.Width(1)
	for at := range spans.all {
		key, ok := ecma.String(tab.At(at, keyColumn))
		if !ok || key != f.places.key(at) {
			return false
		}
		if f.missing[key] {
			f.rows[key] = tab.Row(at, width)
			delete(f.missing, key)
		}
	}
	return true
}

// table returns the rows of a complete fetch.
func (f *rowFetch) table() *table {
	t := &table{
		name: f.ref.name, keyHeader: f.ref.keyHeader, columns: f.places.columns, keys: f.ref.keys,
		rows: make(map[string]*tableRow, len(f.rows)), last: f.places.last(),
	}

	cells := map[int][]any{1: f.latest.Row(1, f.latest.Width(1))}
	for key, row := range f.rows {
		at := f.places.at(key)
		cells[at] = row
		t.addExisting(&tableRow{at: at, key: key, version: row[t.columns[versionHeader]]})
	}
	slices.SortFunc(t.order, func(a, b *tableRow) int { return cmp.Compare(a.at, b.at) })
	t.tab = f.latest.WithRows(cells)
	return t
}
