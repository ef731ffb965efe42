package sheets

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"sync"
)

// index finds every task and transaction of the queue by its id, as of one commit. At first it lacks
// those in the rows above some row, which have ended: see [Queue.readWhole]. Any goroutine may use
// it. States share it, and it may be newer than the state that asks. That does no harm,
// because until the layout changes tasks are only added, and only move towards their end.
type index struct {
	mu            sync.RWMutex
	number        int64               // guarded by mu: of the newest commit it has learned from
	first, layout int64               // written once: the commit as of which it was made, and the layout
	from          int                 // guarded by mu: the first row that it has learned
	tasks         map[string]taskFact // guarded by mu
	transactions  map[string][]string // guarded by mu: the ids of their tasks
	nobodys       map[int]bool        // guarded by mu: rows without a readable transaction id
	last          int64               // guarded by mu: the largest sequence
}

// taskFact is what must be known of a task whose row is not held.
type taskFact struct {
	transaction string
	index       int
	at          int
	sequence    int64
	status      Status
	code        string
	fingerprint string
	dependsOn   string
	size        int
}

func newIndex(number, layout int64, from int) *index {
	return &index{number: number, first: number, layout: layout, from: from, tasks: map[string]taskFact{}, transactions: map[string][]string{}, nobodys: map[int]bool{}}
}

// learn notes rows as commit number left them: all from the row from on, and others above. It
// ignores them if it has learned from a newer commit.
func (x *index) learn(number int64, from int, rows []queueRow) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if number < x.number {
		return
	}
	x.number = number
	maps.DeleteFunc(x.nobodys, func(at int, _ bool) bool { return at >= from }) // Notes move and vanish.
	x.noteAll(rows)
}

// missing returns the first row that the index has learned. It is 2 when it has learned all.
func (x *index) missing() int {
	x.mu.RLock()
	defer x.mu.RUnlock()
	return x.from
}

// extend notes the rows that were missing, from the row from on.
func (x *index) extend(from int, rows []queueRow) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.noteAll(rows)
	x.from = from
}

// noteAll notes rows. x.mu is held.
func (x *index) noteAll(rows []queueRow) {
	for _, r := range rows {
		x.last = max(x.last, r.sequence)
		if r.transaction == "" {
			x.nobodys[r.at] = true
		}
		if r.task.ID != "" && r.transaction != "" {
			x.note(r)
		}
	}
}

// note notes one task. Of two rows with the same task id it keeps the one that is done, or else the
// first. x.mu is held.
func (x *index) note(r queueRow) {
	old, known := x.tasks[r.task.ID]
	if known && old.at != r.at && (old.status == StatusDone || r.status != StatusDone) {
		return
	}
	if !known || old.transaction != r.transaction {
		x.transactions[r.transaction] = append(x.transactions[r.transaction], r.task.ID)
	}
	x.tasks[r.task.ID] = taskFact{
		transaction: r.transaction, index: r.index, at: r.at, sequence: r.sequence, status: r.status, code: r.code,
		fingerprint: r.fingerprint, dependsOn: r.dependsOn, size: r.size,
	}
}

// task returns what is known of a task, and false if it is not in the queue.
func (x *index) task(id string) (taskFact, bool) {
	x.mu.RLock()
	defer x.mu.RUnlock()
	fact, ok := x.tasks[id]
	return fact, ok
}

// transaction returns the tasks of a transaction in their order, or none if it is not in the queue.
func (x *index) transaction(id string) []taskFact {
	x.mu.RLock()
	defer x.mu.RUnlock()
	var facts []taskFact
	for _, task := range x.transactions[id] {
		if fact := x.tasks[task]; fact.transaction == id {
			facts = append(facts, fact)
		}
	}
	slices.SortFunc(facts, func(a, b taskFact) int { return a.index - b.index })
	return facts
}

// each calls visit for every transaction.
func (x *index) each(visit func(id string, facts []taskFact)) {
	x.mu.RLock()
	ids := slices.AppendSeq(make([]string, 0, len(x.transactions)), maps.Keys(x.transactions))
	x.mu.RUnlock()
	for _, id := range ids {
		if facts := x.transaction(id); len(facts) > 0 {
			visit(id, facts)
		}
	}
}

// any reports whether a task is as is says.
func (x *index) any(is func(taskFact) bool) bool {
	x.mu.RLock()
	defer x.mu.RUnlock()
	for _, fact := range x.tasks {
		if is(fact) {
			return true
		}
	}
	return false
}

// quarantined returns the number of rows without a readable transaction id.
func (x *index) quarantined() int {
	x.mu.RLock()
	defer x.mu.RUnlock()
	return len(x.nobodys)
}

// lastSequence returns the largest sequence of all rows.
func (x *index) lastSequence() int64 {
	x.mu.RLock()
	defer x.mu.RUnlock()
	return x.last
}

// afterCleanup returns a copy of x, which must have learned all rows, with the changes of a cleanup. The
// copy is for the commit number and its layout.
func (x *index) afterCleanup(c cleanupRecord, number, layout int64) *index {
	x.mu.RLock()
	defer x.mu.RUnlock()

	next := newIndex(number, layout, 2)
	for id, fact := range x.tasks {
		if c.Removed.contains(fact.at) {
			continue
		}
		if c.Discarded.contains(fact.at) {
			fact.code = string(CodeDiscarded)
		}
		fact.at = c.rowAfter(fact.at)

		next.tasks[id] = fact
		next.transactions[fact.transaction] = append(next.transactions[fact.transaction], id)
	}
	for at := range x.nobodys {
		next.nobodys[c.rowAfter(at)] = true
	}
	next.last = x.last
	return next
}

// digest returns a hash of all that x knows of the tasks above the row head.
func (x *index) digest(head int) string {
	x.mu.RLock()
	defer x.mu.RUnlock()

	var sum [sha256.Size]byte
	for id, f := range x.tasks {
		if f.at < head {
			hash := sha256.Sum256(fmt.Appendln(nil, f.at, id, f.transaction, f.index, f.size, f.sequence, f.status, f.code, f.fingerprint, f.dependsOn))
			subtle.XORBytes(sum[:], sum[:], hash[:]) // The order of a map's entries must not matter.
		}
	}
	return hex.EncodeToString(sum[:16])
}
