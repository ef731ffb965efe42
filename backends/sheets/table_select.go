package sheets

import (
	"cmp"
	"context"
	"maps"
	"net/url"
	"slices"

	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// Selection names the rows that [Queue.ReadRows] returns.
type Selection struct {
	// Keys has the keys of the wanted rows, by table.
	Keys map[string][]string
	// Tables are returned in full.
	Tables []string
	// Columns limits the fields of a table's rows to these, the key and _version. That makes it cheaper to read
	// all of a large table. Default: all fields.
	Columns map[string][]string
	// Linearizable makes the result include everything that any process had applied before the call.
	// A plain read may lag behind other processes, so the rows are taken from the response to a write
	// that changes nothing. That needs write access and counts against the write quota.
	Linearizable bool
	_            struct{}
}

const (
	// maxRanges is how many ranges fit the URL of a read, if they are on internal sheets.
	maxRanges = 100
	// selectTries bounds the attempts after failures that may or may not be transient.
	selectTries = 3
)

// rangesPerRead is [maxRanges] for a sheet that people have named. One letter of its title can take nine bytes of the URL.
func rangesPerRead(title string) int {
	const urlBytes, bytesBesideTitle = 10_000, 30
	return min(maxRanges, urlBytes/(bytesBesideTitle+len(url.QueryEscape(grid.Quote(title)))))
}

// ReadRows returns the selected rows by table, all as of one commit. Keys without a row are omitted.
// Values and errors are those of [Queue.ReadCanonical].
//
// The first call locates the rows of a table. It reads a small table in full, and the key column of a large one in
// pages; if ctx ends first, the next call continues. Later calls usually make one request, whose size depends on the
// number of keys and not on the size of the table.
func (q *Queue) ReadRows(ctx context.Context, selection Selection) (rows map[string]Snapshot, err error) {
	s := selector{queue: q, Selection: selection, misses: map[string]int{}}
	return s.read(ctx)
}

// selector is the state of one call of [Queue.ReadRows].
type selector struct {
	Selection
	queue    *Queue
	misses   map[string]int // by table: how often its rows were not where they were expected
	failures int

	fetches          []*selectedFetch // of the tables that are read in pages
	deletedAtFailure int              // see retryInPages
}

// attempt reads the rows and the queue's recent tasks in one response. The tasks say where the rows
// must be in that response, so a commit by another writer does not force a second read.
func (s *selector) attempt(ctx context.Context) (map[string]Snapshot, error) {
	last, refs, err := s.locate(ctx)
	if err != nil {
		return nil, err
	}
	ranges, whole, err := s.ranges(last, refs)
	if err != nil {
		return nil, err
	}
	var view *grid.View
	st, err := s.queue.loadWarm(ctx, last, func(ctx context.Context, own ...string) (_ *grid.View, err error) {
		view, err = s.fetch(ctx, last, append(own, ranges...))
		return view, err
	})
	if err != nil {
		return nil, s.diagnose(ctx, refs, err)
	}
	known := map[string]*places{}
	maps.Copy(known, st.places)
	st.places = known
	defer s.queue.keep(st)
	rows := map[string]Snapshot{}
	for _, ref := range refs {
		var t *table
		if f := s.fetchOf(ref); f != nil {
			t = f.finish(st, view)
		} else {
			t = st.selected(ref, view.Tabs[ref.title], whole[ref.name])
		}

		switch {
		case t == nil, st.meta.rows[mappingKey+ref.name] != last.meta.rows[mappingKey+ref.name]:
			s.misses[ref.name]++
			return nil, errMoved
		case t.drift != "":
			return nil, &Error{Code: CodeSchemaDrift, Sheet: ref.title, Detail: t.drift}
		default:
			rows[ref.name] = s.snapshot(st, ref, t)
		}
	}
	return rows, nil
}

// locate returns the last known state, however old, and the sheets of the selected tables.
func (s *selector) locate(ctx context.Context) (*state, []tableRef, error) {
	names := union(slices.Sorted(maps.Keys(s.Keys)), s.Tables)
	st, err := s.queue.newest(ctx, func(st *state) bool {
		return !slices.ContainsFunc(names, func(name string) bool { return st.meta.rows[mappingKey+name].text == "" })
	})
	if err != nil {
		return nil, nil, err
	}
	var refs []tableRef
	for _, name := range names {
		sheets, invalid := st.meta.mapping(name)
		if sheets == nil {
			return nil, nil, cmp.Or(invalid, &Error{Code: CodeSheetNotFound, Sheet: name, Detail: "the table is not set up"})
		}
		refs = append(refs, tableRef{
			name: name, title: sheets.Canonical, keyHeader: cmp.Or(s.queue.keyHeader(*sheets), "id"),
			keys: slices.Sorted(slices.Values(s.Keys[name])),
		})
	}
	return st, refs, nil
}

// ranges returns what to read, and which tables that covers in full. One miss is normal after another
// process deleted rows. After two the table is read in full, which cannot miss, or in pages if it is large.
func (s *selector) ranges(st *state, refs []tableRef) (ranges []string, whole map[string]bool, err error) {
	whole = map[string]bool{}
	for _, ref := range refs {
		part := st.places[ref.name].rowRanges(ref)
		tooLong := !s.Linearizable && len(ranges)+len(part) > maxRanges
		indirect := part == nil || tooLong || s.misses[ref.name] > 1 || slices.Contains(s.Tables, ref.name)
		switch {
		case s.fetchOf(ref) != nil, s.queue.knownLarge(ref.title) && (indirect || !st.places[ref.name].fitsDirectRead(ref)):
			part, err = s.finalRanges(ref)
			if err != nil {
				return nil, nil, err
			}
		case indirect:
			part, whole[ref.name] = []string{unpaged(ref.title)}, true
		}
		ranges = append(ranges, part...)
	}
	return ranges, whole, nil
}

// rowRanges is [places.ranges] for all columns. It returns nil if p does not locate the rows.
func (p *places) rowRanges(ref tableRef) []string {
	if !p.locates(ref) {
		return nil
	}
	width := 1 + slices.Max(slices.Collect(maps.Values(p.columns)))
	ranges := []string{grid.RowRange(p.title, 1)}
	for _, run := range runs(p.around(ref.keys)) {
		if run[1] == p.last() {
			run[1] = 0 // Includes the rows that other processes have added.
		}
		ranges = append(ranges, grid.Rows(p.title, run[0], run[1], width))
	}
	return ranges
}

// selected returns the table that tab shows, or nil if tab lacks some of the wanted cells. It indexes
// a table that was read in full, so s must not be shared yet.
func (s *state) selected(ref tableRef, tab *grid.Tab, whole bool) *table {
	if tab == nil || whole && isLarge(tab) {
		return nil
	}
	columns, _, drift := headerOf(tab)
	if whole {
		header := &places{title: ref.title, keyHeader: ref.keyHeader, columns: columns}
		s.places[ref.name], _ = header.see(ref, tab)
		return newTable(ref, tab)
	}
	p := s.places[ref.name]
	if p.rows == nil || drift != "" || !maps.Equal(columns, p.columns) {
		return nil
	}
	return p.table(ref, tab)
}

// snapshot returns the selected rows of t.
func (s *selector) snapshot(st *state, ref tableRef, t *table) Snapshot {
	if !slices.Contains(s.Tables, ref.name) {
		t.order = slices.DeleteFunc(t.order, func(row *tableRow) bool {
			_, wanted := slices.BinarySearch(ref.keys, row.key)
			return !wanted
		})
	}
	t.columns = maps.Clone(t.columns)
	maps.DeleteFunc(t.columns, func(header string, _ int) bool { return !ref.selects(s.Columns[ref.name], header) })

	numbers := make([]int, len(t.order))
	for i, row := range t.order {
		numbers[i] = row.at
	}
	return Snapshot{Rows: t.all(), Sheet: ref.title, Numbers: numbers, Settled: st.settled()}
}

// fetch reads ranges. The write of a linearizable read takes no commit number, so it conflicts with no writer
// and may arrive late or twice.
func (s *selector) fetch(ctx context.Context, st *state, ranges []string) (*grid.View, error) {
	if !s.Linearizable {
		return s.queue.client.Read(ctx, ranges...)
	}
	return s.queue.readByWrite(st.meta)(ctx, ranges...)
}

// diagnose returns errMoved if a request may have failed because a range no longer exists.
func (s *selector) diagnose(ctx context.Context, refs []tableRef, err error) error {
	if !mayLackRange(ctx, err) {
		return err
	}
	if s.retryInPages(refs) {
		return errMoved
	}
	s.queue.forgetAfter(err)
	if s.failures++; s.failures < selectTries {
		return errMoved
	}
	view, unread := s.queue.client.Tabs(ctx)
	if unread != nil {
		return err
	}
	for _, ref := range refs {
		if view.Tabs[ref.title] == nil {
			return &Error{Code: CodeSheetNotFound, Sheet: ref.title, Detail: "the canonical sheet is gone"}
		}
	}
	if meta := view.Tabs[metaTitle]; s.Linearizable && meta != nil && meta.Protected {
		return &Error{Code: CodeSheetProtected, Sheet: metaTitle, Detail: "a linearizable read needs an account that may edit the internal sheets"}
	}
	return err
}
