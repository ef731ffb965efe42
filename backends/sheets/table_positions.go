package sheets

import (
	"maps"
	"slices"
	"sort"
	"sync/atomic"

	"github.com/goferry/goferry/backends/sheets/internal/ecma"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// places says in which row of a canonical sheet each key is, as one commit left the sheet, so that
// a pass reads only the rows that it needs. It is made by a read of the whole key column. After
// that it follows the tasks that the queue shows as done, whoever applied them: inserts add rows at
// the end, and deletes move up those below. It is not changed once it is made.
//
// What a pass then reads shows whether a person has edited the sheet. Only a key that somebody
// typed over another one, in a row that the pass does not need, is found no sooner than by the next
// read of the column.
type places struct {
	title, keyHeader string
	columns          map[string]int // by header

	// rows has the row of each key as it was read, and keys the key of each row from the first on.
	// Both are nil while only the header was read.
	rows map[string]int
	keys []string
	// disproved is shared by all places that follow from one read of the column. It is set once a page has shown
	// that a large sheet was edited since.
	disproved *atomic.Bool

	// What has changed since. Rows keep the number that they had before anything was deleted, and
	// added ones go on from there.
	since int            // how many tasks were applied
	added []string       // the keys of new rows
	moved map[string]int // the row of each key that was added, and 0 for one that was deleted
	gone  []int          // the deleted rows, in order
}

// headerOnly returns p without what it says of rows, so that the next read is one of whole columns.
func (p *places) headerOnly() *places {
	return &places{title: p.title, keyHeader: p.keyHeader, columns: p.columns}
}

// worn reports whether so many tasks were applied that the column should be read again. The reads
// cost about a kilobyte for each task, however large the table is.
func (p *places) worn() bool { return p.since > max(1000, len(p.keys)/8) }

// expired reports whether p may no longer be used. A large table gets more time, so that [Queue.Run] can read its
// column while writers go on.
func (p *places) expired() bool {
	return p.worn() && (p.last() < maxUnpaged || p.since > len(p.keys)/2)
}

func (p *places) number(key string) int {
	if n, moved := p.moved[key]; moved {
		return n
	}
	return p.rows[key]
}

// at returns the row of a key, 0 if there is none.
func (p *places) at(key string) int {
	n := p.number(key)
	above, _ := slices.BinarySearch(p.gone, n)
	return n - above
}

// key returns the key in a row, "" if there is none.
func (p *places) key(at int) string {
	at += sort.Search(len(p.gone), func(i int) bool { return p.gone[i]-i > at })
	switch added := at - len(p.keys); {
	case added <= 0:
		return p.keys[at-1]
	case added <= len(p.added):
		return p.added[added-1]
	}
	return ""
}

// last returns the last row of the table, 1 if there is only the header.
func (p *places) last() int { return len(p.keys) + len(p.added) - len(p.gone) }

// after returns the places after tasks, which were applied in this order. If the tasks do not fit
// them, somebody has edited the sheet, and it must be read again.
func (p *places) after(tasks []queueRow) *places {
	if p.rows == nil {
		return p
	}
	next := *p
	next.added, next.moved, next.gone = slices.Clone(p.added), maps.Clone(p.moved), slices.Clone(p.gone)
	if next.moved == nil {
		next.moved = map[string]int{}
	}
	next.since += len(tasks)
	for _, r := range tasks {
		key := r.task.KeyValue
		n := next.number(key)
		switch {
		case (n == 0) != (r.task.Operation == OpInsert):
			return p.headerOnly()
		case r.task.Operation == OpInsert:
			next.added = append(next.added, key)
			next.moved[key] = len(next.keys) + len(next.added)
		case r.task.Operation == OpDelete:
			i, _ := slices.BinarySearch(next.gone, n)
			next.gone, next.moved[key] = slices.Insert(next.gone, i, n), 0
		}
	}
	if next.expired() {
		return p.headerOnly()
	}
	return &next
}

// around returns the rows of keys with their neighbours, and the last row, in order.
func (p *places) around(keys []string) []int {
	rows := []int{p.last()}
	for _, key := range keys {
		if at := p.at(key); at > 0 {
			rows = append(rows, max(2, at-1), at, min(at+1, p.last()))
		}
	}
	slices.Sort(rows)
	return slices.Compact(rows)
}

// ranges returns what a pass over keys must read: the header, and the keys and versions of their
// rows, of the neighbours, and of everything from the last row on.
func (p *places) ranges(keys []string) []string {
	ranges := []string{grid.RowRange(p.title, 1)}
	for _, header := range []string{p.keyHeader, versionHeader} {
		c, ok := p.columns[header]
		switch {
		case !ok:
		case p.rows == nil:
			ranges = append(ranges, grid.ColumnRange(p.title, c, 1, maxUnpaged))
		default:
			for _, run := range runs(p.around(keys)) {
				ranges = append(ranges, grid.ColumnRange(p.title, c, run[0], run[1]))
			}
			ranges = append(ranges, grid.ColumnRange(p.title, c, p.last(), 0))
		}
	}
	return ranges
}

// runs joins rows, which are in order, to runs from one to another. It puts those into one run that
// are near each other, because a range costs about as much as eight cells.
func runs(rows []int) [][2]int { return runsWithin(rows, 8) }

// runsWithin joins the rows that are at most gap apart.
func runsWithin(rows []int, gap int) [][2]int {
	var joined [][2]int
	for _, at := range rows {
		if n := len(joined); n > 0 && at-joined[n-1][1] <= gap {
			joined[n-1][1] = at
			continue
		}
		joined = append(joined, [2]int{at, at})
	}
	return joined
}

// see returns what a view of p.ranges shows: the rows of a table, and where they are. The table is
// nil if more has to be read first, because p knew too little or somebody has edited the sheet.
func (p *places) see(ref tableRef, tab *grid.Tab) (*places, *table) {
	columns, _, _ := headerOf(tab)
	now := &places{title: ref.title, keyHeader: ref.keyHeader, columns: columns, disproved: new(atomic.Bool)}
	switch {
	case ref.drift(tab) != "":
		return now, newTable(ref, tab)
	case p.title != ref.title || p.keyHeader != ref.keyHeader,
		!sameColumn(p.columns, columns, ref.keyHeader), !ref.visible && !sameColumn(p.columns, columns, versionHeader):
		return now, nil // The view shows other columns.
	case p.rows != nil:
		if t := p.table(ref, tab); t != nil {
			return p, t
		}
		return now, nil
	case isLarge(tab):
		return now, nil // The view shows only the first rows.
	}
	t := newTable(ref, tab)
	if t.drift != "" {
		return now, t
	}
	now.rows, now.keys = make(map[string]int, len(t.rows)), make([]string, t.last)
	for _, row := range t.order {
		now.rows[row.key], now.keys[row.at-1] = row.at, row.key
	}
	return now, now.table(ref, tab)
}

// sameColumn reports whether a and b have the header in the same column.
func sameColumn(a, b map[string]int, header string) bool {
	x, ok := a[header]
	y, okToo := b[header]
	return ok && okToo && x == y
}

// table returns the rows with ref.keys as tab shows them, with their neighbours. It returns nil if
// other keys stand there, or something below the last row.
func (p *places) table(ref tableRef, tab *grid.Tab) *table {
	if tab.Last() > p.last() || p.disproved.Load() {
		return nil
	}
	columns, _, _ := headerOf(tab)
	t := &table{
		name: ref.name, keyHeader: ref.keyHeader, tab: tab, columns: columns, rows: map[string]*tableRow{},
		last: p.last(), keys: ref.keys,
	}
	for _, at := range p.around(ref.keys) {
		if at == 1 {
			continue // The header.
		}
		key, ok := ecma.String(tab.At(at, columns[ref.keyHeader]))
		if !ok || key != p.key(at) {
			return nil
		}
		if key != "" {
			t.addExisting(&tableRow{at: at, key: key, version: tab.At(at, columns[versionHeader])})
		}
	}
	return t
}

// follow returns the places of all tables after the tasks that rows shows as done and s does not.
func (s *state) follow(rows []queueRow) map[string]*places {
	ended := map[int]bool{}
	for _, r := range s.rows {
		ended[r.at] = r.status.terminal()
	}
	done := map[string][]queueRow{}
	for _, r := range rows {
		if name := r.task.Sheet; r.status == StatusDone && r.at >= s.firstRow && !ended[r.at] && s.places[name] != nil {
			done[name] = append(done[name], r)
		}
	}
	if len(done) == 0 {
		return s.places
	}
	next := maps.Clone(s.places)
	for name, tasks := range done {
		slices.SortFunc(tasks, func(a, b queueRow) int { return int(a.sequence - b.sequence) })
		next[name] = next[name].after(tasks)
	}
	return next
}

// ask returns the ranges that a read of tables needs. If that would be too many for the address of
// a request, it asks for whole columns.
func (s *state) ask(refs []tableRef) []string {
	known := map[string]*places{}
	maps.Copy(known, s.places)
	s.places = known
	var ranges []string
	for _, ref := range refs {
		p := s.places[ref.name]
		if p == nil || p.title != ref.title || p.keyHeader != ref.keyHeader {
			p = &places{title: ref.title, keyHeader: ref.keyHeader}
		}
		if len(p.ranges(ref.keys)) > 50 {
			p = p.headerOnly()
		}
		s.places[ref.name] = p
		ranges = append(ranges, p.ranges(ref.keys)...)
	}
	return ranges
}

// look notes what a view of the ranges that s asked for shows of tables. No one else may have s
// yet.
func (s *state) look(view *grid.View, refs []tableRef) {
	known, tables := maps.Clone(s.places), map[string]*table{}
	maps.Copy(tables, s.tables)
	for _, ref := range refs {
		if tab := view.Tabs[ref.title]; tab != nil {
			known[ref.name], tables[ref.name] = known[ref.name].see(ref, tab)
		}
	}
	s.places, s.tables = known, tables
}
