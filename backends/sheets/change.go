package sheets

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"

	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets/internal/fence"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// change is what one commit writes, in one batch.
type change struct {
	rows   []queueRow        // rows that the queue has already
	added  []queueRow        // new rows; place decides where they go
	tables []*table          // tables that groups were applied to
	meta   map[string]string // rows of the meta sheet, by key
	// requests are further edits. They must not move rows of the queue unless layout is set, and
	// then the change must have neither rows nor added.
	requests []*sheetsv4.Request
	// layout says that rows of the queue move, or are no longer terminal. Then no process may rely
	// on what it knows of them: the next read of each is cold, unless a cleanupRecord says what changed.
	layout bool
	edit   func(*fence.State) // changes the fence row further; nil for not at all
	edits  int64              // how many edits by people the commit counts in the fence row; draft fills it in
	show   []tableRef         // tables that the response shall show, because the next commit applies the added rows
	// once says that the requests must not be resent within the turn, because they address cells which
	// people may change, or because callers wait for the turn.
	once bool
	// look has further ranges for the response. seen gets the view of them, or nil if it was lost.
	look []string
	seen func(*grid.View)
}

// place gives the new rows their row numbers. It sorts the rows and the tables.
func (ch *change) place(st *state) {
	ch.rows, ch.added = slices.Clone(ch.rows), slices.Clone(ch.added)
	for i := range ch.added {
		ch.added[i].at = st.tail + 1 + i
	}
	slices.SortFunc(ch.rows, func(a, b queueRow) int { return cmp.Compare(a.at, b.at) })
	// In byte order of their names, so that the same history always makes the same requests.
	slices.SortFunc(ch.tables, func(a, b *table) int { return cmp.Compare(a.name, b.name) })
}

// advance fills in what the fence row says of the queue after the commit, and the checksum of the
// last rows that it writes.
func (ch change) advance(st *state, next *fence.State) {
	next.Tail = int64(st.tail + len(ch.added))
	next.Counter = st.counter
	for _, r := range ch.added {
		next.Counter = max(next.Counter, r.sequence)
	}
	next.Head = int64(headAfter(st, ch))
	if int64(st.tail) > st.fence.Tail || ch.edits > 0 {
		next.Foreign = 1
	}
	if next.Head > next.Tail { // Nothing is open.
		next.Foreign = 0
	}
	ch.recount(st, next)
	if ch.layout {
		next.Layout++
	}
	next.Tampered += ch.edits
	if ch.edit != nil {
		ch.edit(next)
	}
	cells, from, to := ch.lastCells()
	next.CheckedFrom, next.CheckedTo = int64(from), int64(to)
	*next = next.Sealed(cells)
}

// recount brings the numbers of rows by status up to date.
func (ch change) recount(st *state, next *fence.State) {
	before := map[int]Status{}
	for _, r := range st.rows {
		before[r.at] = r.status
		if int64(r.at) > st.fence.Tail {
			count(next, r.status, 1) // Another kind of writer, or a person, added it.
		}
	}
	for _, r := range ch.rows {
		if _, held := before[r.at]; !held {
			fact, _ := st.index.task(r.task.ID)
			before[r.at] = fact.status
		}
		count(next, before[r.at], -1)
		count(next, r.status, 1)
	}
	for _, r := range ch.added {
		count(next, r.status, 1)
	}
}

// count adds to the number of rows with a status. It stays at 0 or above, because people's edits
// can make the numbers wrong.
func count(s *fence.State, status Status, by int64) {
	if i := slices.Index([]Status{StatusPending, StatusProcessing, StatusDone, StatusFailed}, status); i >= 0 {
		s.Counts[i] = max(0, s.Counts[i]+by)
	}
}

// headAfter returns the first row of a transaction that is still open after the commit, or the one
// below the last row.
func headAfter(st *state, ch change) int {
	rows := map[int]queueRow{}
	for _, r := range slices.Concat(st.rows, ch.rows, ch.added) {
		rows[r.at] = r
	}
	open := map[string]bool{}
	for _, r := range rows {
		open[r.transaction] = open[r.transaction] || !r.status.terminal()
	}
	head := st.tail + len(ch.added) + 1
	for at, r := range rows {
		if r.transaction != "" && open[r.transaction] {
			head = min(head, at)
		}
	}
	return head
}

// lastCells returns the last run of neighbouring rows that the change writes, at most 64 of them,
// as a reader will see their cells. It returns nothing if rows move, since they stand elsewhere
// then.
func (ch change) lastCells() (cells [][]any, from, to int) {
	if ch.layout {
		return nil, 0, 0
	}
	rows := slices.Concat(ch.rows, ch.added)
	for i := len(rows) - 1; i >= 0 && len(cells) < 64; i-- {
		if len(cells) > 0 && rows[i].at != from-1 {
			break
		}
		if len(cells) == 0 {
			to = rows[i].at
		}
		from = rows[i].at
		cells = append(cells, shown(rows[i].values()))
	}
	slices.Reverse(cells)
	return cells, from, to
}

// shown returns cells as a reader sees them: an empty text is a blank cell.
func shown(cells []any) []any {
	seen := slices.Clone(cells)
	for i, v := range seen {
		if v == "" {
			seen[i] = nil
		}
	}
	return seen
}

// metaTexts returns the rows of the meta sheet that the commit writes: those of the change, the
// copy of the fence's numbers, and which commit changed each table.
func (ch change) metaTexts(st *state, next fence.State) map[string]string {
	texts := maps.Clone(ch.meta)
	if texts == nil {
		texts = map[string]string{}
	}
	texts[fenceKey] = jsonText(mirrorOf(next))
	for _, t := range ch.tables {
		var p projectionState
		text := cmp.Or(texts[stateKey+t.name], st.meta.rows[stateKey+t.name].text)
		_ = json.Unmarshal([]byte(text), &p) // If it cannot be read, the whole visible sheet counts as behind.
		p.Changed = next.Number
		texts[stateKey+t.name] = jsonText(p)
	}
	return texts
}

// queueRequests returns the requests that write whole rows of the queue. New rows are inserted, so
// that whatever people wrote below the queue moves down.
func (ch change) queueRequests(st *state) []*sheetsv4.Request {
	requests := writeRuns(st.queueID, ch.rows)
	requests = append(requests, grid.Room(st.queueID, st.tail+1, len(ch.added), st.gridRows)...)
	return append(requests, writeRuns(st.queueID, ch.added)...)
}

// writeRuns returns the requests that write rows, one for each run of neighbours.
func writeRuns(sheetID int64, rows []queueRow) []*sheetsv4.Request {
	var requests []*sheetsv4.Request
	for i := 0; i < len(rows); {
		first := rows[i].at
		var cells [][]any
		for ; i < len(rows) && rows[i].at == first+len(cells); i++ {
			cells = append(cells, rows[i].values())
		}
		requests = append(requests, grid.Write(sheetID, first, 0, cells))
	}
	return requests
}

// ranges returns what the response shall show: the ids of the rows written and of their neighbours,
// by which settle notices edits, and the tables in ch.show.
func (ch change) ranges(st *state) []string {
	var ranges []string
	if _, from, to := ch.lastCells(); from > 0 {
		below := min(to+1, grownBy(st.gridRows, st.tail+1, len(ch.added)))
		ranges = append(ranges, grid.ColumnRange(queueTitle, columnTaskID, from-1, below))
	}
	for _, t := range ch.tables {
		ranges = append(ranges, t.lookAgain()...)
	}
	for _, ref := range ch.show {
		if p := st.places[ref.name]; p != nil { // Otherwise the sheet may be gone, and the batch would be refused.
			ranges = append(ranges, p.ranges(ref.keys)...)
		}
	}
	return append(ranges, ch.look...)
}
