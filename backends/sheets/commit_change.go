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
	rows   []queueRow        // new contents for rows that the queue already has
	added  []queueRow        // new rows; assignRows decides where they go
	tables []*table          // the tables that transactions were applied to, in memory
	meta   map[string]string // rows of the meta sheet, by key

	// requests are further edits. They must not move rows of the queue unless layout is set, and
	// then the change must have neither rows nor added.
	requests []*sheetsv4.Request
	// layout means that rows of the queue move, or are no longer terminal. Then no process may rely on what it has
	// cached about them: its next read starts from scratch, unless a cleanupRecord says what changed.
	layout bool

	edit  func(*fence.State) // makes further changes to the fence row; may be nil
	edits int64              // the manual edits that the commit adds to the fence row's count; Queue.draft sets it

	// sendOnce means that the batch must not be resent within the turn, because it addresses cells which
	// people may change, or because callers wait for the turn.
	sendOnce bool

	// readBackTables lists the tables that the commit's response includes, because the next commit applies the added
	// rows to them.
	readBackTables []tableRef
	// readBack lists extra ranges that the commit's response includes. onReadBack receives their cells, or nil if the
	// response was lost.
	readBack   []string
	onReadBack func(*grid.View)
}

// assignRows gives the added rows their row numbers, below the last row of st. It also sorts ch.rows and ch.tables.
func (ch *change) assignRows(st *state) {
	ch.rows = slices.Clone(ch.rows)
	ch.added = slices.Clone(ch.added)

	for i := range ch.added {
		ch.added[i].at = st.tail + 1 + i
	}
	slices.SortFunc(ch.rows, func(a, b queueRow) int { return cmp.Compare(a.at, b.at) })

	// Sort the tables by name, so that the same history always makes the same requests.
	slices.SortFunc(ch.tables, func(a, b *table) int { return cmp.Compare(a.name, b.name) })
}

// updateFence makes the fence row next describe the queue as it is once ch has been committed on top of st. It
// also sets the checksum of the last rows that ch writes.
func (ch change) updateFence(st *state, next *fence.State) {
	next.Tail = int64(st.tail + len(ch.added))
	next.Head = int64(headAfter(st, ch))
	next.Counter = st.counter
	for _, r := range ch.added {
		next.Counter = max(next.Counter, r.sequence)
	}

	// Rows below the last commit's tail, and manual edits, may have left open rows that no commit has written.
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

	// The checksum comes last, because it also covers fields of next.
	cells, from, to := ch.checksumCells()
	next.CheckedFrom = int64(from)
	next.CheckedTo = int64(to)
	*next = next.Sealed(cells)
}

// recount updates next.Counts, the numbers of rows by status.
func (ch change) recount(st *state, next *fence.State) {
	before := map[int]Status{} // the status before the commit, by row number
	for _, r := range st.rows {
		before[r.at] = r.status
		if int64(r.at) > st.fence.Tail {
			addToCount(next, r.status, 1) // No commit has counted the row: a person or another program added it.
		}
	}

	for _, r := range ch.rows {
		if _, inState := before[r.at]; !inState {
			fact, _ := st.index.task(r.task.ID)
			before[r.at] = fact.status
		}
		addToCount(next, before[r.at], -1)
		addToCount(next, r.status, 1)
	}

	for _, r := range ch.added {
		addToCount(next, r.status, 1)
	}
}

// addToCount changes the number of rows with a status. The number stays at 0 or above, because manual edits
// can make it wrong.
func addToCount(s *fence.State, status Status, by int64) {
	if i := slices.Index([]Status{StatusPending, StatusProcessing, StatusDone, StatusFailed}, status); i >= 0 {
		s.Counts[i] = max(0, s.Counts[i]+by)
	}
}

// headAfter returns the first row of a transaction that is still open after the commit. If there is none, it returns
// the row below the last one.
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

// checksumCells returns the cells that the commit's checksum covers, as a reader will see them, and the numbers of
// their first and last row. They are the last consecutive rows that ch writes, at most 64. It returns nothing if
// ch changes the layout, because the row numbers are then no longer valid.
func (ch change) checksumCells() (cells [][]any, from, to int) {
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
		cells = append(cells, asRead(rows[i].values()))
	}

	slices.Reverse(cells)
	return cells, from, to
}

// asRead returns cells as a read returns them: an empty string becomes a blank cell.
func asRead(cells []any) []any {
	read := slices.Clone(cells)
	for i, v := range read {
		if v == "" {
			read[i] = nil
		}
	}
	return read
}

// metaTexts returns the rows of the meta sheet that the commit writes, by key: those of ch.meta, the
// copy of the fence's numbers, and for each table in ch.tables the number of this commit as its last change.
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

// writeRuns returns the requests that write rows, one for each run of consecutive rows. rows must be sorted.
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

// ranges returns the ranges that the commit's response must include. The task IDs and table keys in and around the
// written rows let [Queue.settle] detect that somebody has moved rows. The rest is what ch asks to read back.
func (ch change) ranges(st *state) []string {
	var ranges []string
	if _, from, to := ch.checksumCells(); from > 0 {
		below := min(to+1, grownBy(st.gridRows, st.tail+1, len(ch.added)))
		ranges = append(ranges, grid.ColumnRange(queueTitle, columnTaskID, from-1, below))
	}
	for _, t := range ch.tables {
		ranges = append(ranges, t.lookAgain()...)
	}

	for _, ref := range ch.readBackTables {
		if p := st.places[ref.name]; p != nil { // Otherwise the sheet may be gone, and the batch would be refused.
			ranges = append(ranges, p.ranges(ref.keys)...)
		}
	}
	return append(ranges, ch.readBack...)
}
