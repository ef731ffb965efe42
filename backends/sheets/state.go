package sheets

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/goferry/goferry/backends/sheets/internal/fence"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// state is the record of the spreadsheet as one commit left it: the fence row, the rows of the
// queue from the first open transaction on, and an index of the others. It is not changed once it
// is made.
type state struct {
	fence fence.State
	taken time.Time // when the response that shows it arrived
	sent  int64     // the time of Queue.clock at which the request for it was sent
	meta  *metaSheet
	index *index

	queueID  int64
	gridRows int
	from     int        // the first row that rows may hold
	rows     []queueRow // those from the row from on that are not blank
	tail     int        // the last row that is not blank; 1, the header's, if there is none
	counter  int64      // the last sequence that was given

	groups []*group   // the open transactions, by sequence
	twins  []queueRow // open rows whose task another row has, and is done there

	places map[string]*places // where the rows of canonical sheets are, by table, as far as it is known
	tables map[string]*table  // rows of canonical sheets that the same response showed, by table

	// unverified is the cleanup across which index was carried, in a state that only a load begins with.
	unverified *cleanupRecord

	added []enqueued // what step has accepted, for the next commit
}

// pending reports whether a transaction is open.
func (s *state) pending() bool { return s != nil && len(s.groups)+len(s.twins) > 0 }

// dependsOnEnded reports whether an open transaction depends on one that the index does not have.
func (s *state) dependsOnEnded() bool {
	return s.index.missing() > 2 && slices.ContainsFunc(s.groups, func(g *group) bool {
		on := g.rows[0].dependsOn
		return on != "" && len(s.index.transaction(on)) == 0
	})
}

// head returns the first row of an open transaction, or the one below the last row.
func (s *state) head() int {
	head := s.tail + 1
	for _, g := range s.groups {
		head = min(head, g.firstRow())
	}
	for _, r := range s.twins {
		head = min(head, r.at)
	}
	return head
}

// firstUnsettled returns the row from which on a read must look for changes since s.
//
// The next commits write below the rows of the last one. That may be above what people had written
// there when s was read: it may be gone, or another process has not seen it yet.
func (s *state) firstUnsettled() int { return max(2, min(s.head(), s.tail, int(s.fence.Tail))) }

// regroup works out groups and twins from the rows.
func (s *state) regroup() {
	s.twins = nil
	var own []queueRow
	for _, r := range s.rows {
		fact, known := s.index.task(r.task.ID)
		if twin := known && fact.at != r.at; twin && !r.status.terminal() && fact.status == StatusDone {
			s.twins = append(s.twins, r)
		} else {
			own = append(own, r)
		}
	}
	groups, _ := groupRows(own)
	s.groups = slices.DeleteFunc(groups, func(g *group) bool { return !g.open() })
	for _, g := range s.groups {
		s.judge(g)
	}
}

// judge makes a group fail if other rows of the queue have its task ids or its transaction id.
func (s *state) judge(g *group) {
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
		if fact.at < s.from {
			g.fail("has the id of a transaction that has ended")
		}
	}
}

// with returns the state after a commit by this process, which wrote the fence row next and the
// rows changed and added.
func (s *state) with(next fence.State, changed, added []queueRow, meta *metaSheet) *state {
	after := *s
	after.fence, after.meta, after.taken = next, meta, time.Now()
	after.added, after.tables, after.places = nil, nil, s.follow(slices.Concat(changed, added))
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

// trim drops the rows above the first open transaction.
func (s *state) trim() {
	s.from = max(2, min(s.head(), s.tail))
	s.rows = slices.DeleteFunc(slices.Clone(s.rows), func(r queueRow) bool { return r.at < s.from })
}

// decodeRows returns the rows of the queue from the given one on that are not blank, and the number
// of the last of them.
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
