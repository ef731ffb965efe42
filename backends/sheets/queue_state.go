package sheets

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/goferry/goferry/backends/sheets/internal/fence"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// state is a snapshot of the queue as one commit left it: the fence row, the rows from the first open transaction
// on, and an index of the earlier ones. It is not changed once it is made.
type state struct {
	fence      fence.State
	receivedAt time.Time // when the response that shows this state arrived
	sent       int64     // the value of Queue.clock when the request for it was sent
	meta       *metaSheet
	index      *index

	queueID  int64      // the sheet ID of the queue
	gridRows int        // the height of the queue's grid, including blank rows
	firstRow int        // the number of the first row that rows covers
	rows     []queueRow // the non-blank queue rows from firstRow on
	tail     int        // the last non-blank row; 1, the header, if there is none
	counter  int64      // the last sequence number that was assigned

	groups     []*group   // the open transactions, by sequence
	duplicates []queueRow // open rows whose task is already done in another row

	places map[string]*places // where the rows of canonical sheets are, by table, as far as it is known
	tables map[string]*table  // rows of canonical sheets that the same response showed, by table

	// unverified is set if index was carried over a cleanup by means of this record. Such a state is only the starting
	// point of a load, which checks the index against the record.
	unverified *cleanupRecord

	added []enqueued // the transactions that step has accepted for the next commit
}

// pending reports whether a transaction is open.
func (s *state) pending() bool { return s != nil && len(s.groups)+len(s.duplicates) > 0 }

// dependsOnEnded reports whether an open transaction depends on one that may be in the early rows of the queue, which
// the index has not read yet.
func (s *state) dependsOnEnded() bool {
	return s.index.missing() > 2 && slices.ContainsFunc(s.groups, func(g *group) bool {
		on := g.rows[0].dependsOn
		return on != "" && len(s.index.transaction(on)) == 0
	})
}

// head returns the first row of an open transaction. If there is none, it returns the row below the last one.
func (s *state) head() int {
	head := s.tail + 1
	for _, g := range s.groups {
		head = min(head, g.firstRow())
	}
	for _, r := range s.duplicates {
		head = min(head, r.at)
	}
	return head
}

// firstUnsettled returns the first row at which a read must look for changes since s.
//
// That is no later than the tail of the last commit, which may be above s.tail if people have written below the queue.
// The next commit may add its rows above theirs, because theirs may be gone by then, or because its process has not
// seen them.
func (s *state) firstUnsettled() int { return max(2, min(s.head(), s.tail, int(s.fence.Tail))) }

// regroup computes s.groups and s.duplicates from s.rows.
func (s *state) regroup() {
	s.duplicates = nil
	var originals []queueRow
	for _, r := range s.rows {
		fact, known := s.index.task(r.task.ID)
		doneElsewhere := known && fact.at != r.at && fact.status == StatusDone
		if doneElsewhere && !r.status.terminal() {
			s.duplicates = append(s.duplicates, r)
		} else {
			originals = append(originals, r)
		}
	}

	groups, _ := groupRows(originals)
	s.groups = slices.DeleteFunc(groups, func(g *group) bool { return !g.open() })
	for _, g := range s.groups {
		s.failIfIDsReused(g)
	}
}

// failIfIDsReused marks g to fail if another transaction has one of its task IDs, or if an ended transaction has
// its ID. In the first case the other transaction fails too, if it is open.
func (s *state) failIfIDsReused(g *group) {
	for _, r := range g.rows {
		if fact, known := s.index.task(r.task.ID); known && fact.at != r.at && fact.transaction != g.id {
			g.failWith(CodeDuplicateTask, "its task id is in the queue twice")
			for _, other := range s.groups {
				if other.id == fact.transaction {
					other.failWith(CodeDuplicateTask, "its task id is in the queue twice")
				}
			}
		}
	}

	for _, fact := range s.index.transaction(g.id) {
		if fact.at < s.firstRow {
			g.fail("has the id of a transaction that has ended")
		}
	}
}

// afterCommit returns the state after a commit by this process, which wrote the fence row next and the
// rows changed and added. It also updates the index, which both states share.
func (s *state) afterCommit(next fence.State, changed, added []queueRow, meta *metaSheet) *state {
	after := *s
	after.fence = next
	after.meta = meta
	after.receivedAt = time.Now()
	after.added = nil
	after.tables = nil
	after.places = s.follow(slices.Concat(changed, added))

	byRow := map[int]queueRow{}
	for _, r := range s.rows {
		byRow[r.at] = r
	}
	for _, r := range slices.Concat(changed, added) {
		byRow[r.at] = r
	}
	after.rows = slices.SortedFunc(maps.Values(byRow), func(a, b queueRow) int { return cmp.Compare(a.at, b.at) })
	after.tail = s.tail + len(added)
	after.gridRows = grownBy(s.gridRows, s.tail+1, len(added))
	after.counter = next.Counter

	after.index.learn(next.Number, s.tail+1, slices.Concat(changed, added))
	after.regroup()
	after.trim()
	return &after
}

// trim drops the rows above the first open transaction from s.rows, but keeps the last row of the queue.
func (s *state) trim() {
	s.firstRow = max(2, min(s.head(), s.tail))
	s.rows = slices.DeleteFunc(slices.Clone(s.rows), func(r queueRow) bool { return r.at < s.firstRow })
}

// decodeRows returns the non-blank queue rows of tab, beginning at the row number from. tail is the number of the last
// of them, or of the row above from if there are none.
func decodeRows(tab *grid.Tab, from int) (rows []queueRow, tail int) {
	tail = max(from-1, 1)
	last := tab.Last()
	for at := from; at <= last; at++ {
		if r, ok := decodeRow(at, tab.Row(at, len(queueHeader))); ok {
			rows = append(rows, r)
			tail = at
		}
	}
	return rows, tail
}
