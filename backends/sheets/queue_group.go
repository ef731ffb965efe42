package sheets

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// group is a transaction as its rows in the queue show it.
type group struct {
	id   string
	rows []queueRow // by index
	// problem says why the transaction cannot be run, "" if it can. It then fails with code.
	problem string
	code    Code
}

// groupRows returns the transactions of rows, by sequence. It leaves out rows without a readable
// transaction id, and returns their row numbers.
func groupRows(rows []queueRow) (groups []*group, unreadable []int) {
	byID := map[string]*group{}
	for _, r := range rows {
		if r.transaction == "" {
			unreadable = append(unreadable, r.at)
			continue
		}
		g := byID[r.transaction]
		if g == nil {
			g = &group{id: r.transaction}
			byID[r.transaction] = g
			groups = append(groups, g)
		}
		g.rows = append(g.rows, r)
	}
	for _, g := range groups {
		slices.SortStableFunc(g.rows, func(a, b queueRow) int { return cmp.Compare(a.index, b.index) })
		g.judge(unreadable)
	}
	slices.SortStableFunc(groups, func(a, b *group) int { return cmp.Compare(a.sequence(), b.sequence()) })
	return groups, unreadable
}

// sequence returns the smallest sequence of the rows. It is 0 if one cannot be read: such a group
// comes first, and fails at once.
func (g *group) sequence() int64 {
	return slices.MinFunc(g.rows, func(a, b queueRow) int { return cmp.Compare(a.sequence, b.sequence) }).sequence
}

// attempts returns how many attempts the transaction has used up. A stamp counted one in advance.
func (g *group) attempts() int {
	most := 0
	for _, r := range g.rows {
		most = max(most, r.attempts)
	}
	if g.stamped() {
		return max(0, most-1)
	}
	return most
}

// firstRow returns the number of the topmost row.
func (g *group) firstRow() int {
	return slices.MinFunc(g.rows, func(a, b queueRow) int { return cmp.Compare(a.at, b.at) }).at
}

// open reports whether a row is not terminal.
func (g *group) open() bool {
	return slices.ContainsFunc(g.rows, func(r queueRow) bool { return !r.status.terminal() })
}

// all reports whether every row has the status.
func (g *group) all(status Status) bool {
	return !slices.ContainsFunc(g.rows, func(r queueRow) bool { return r.status != status })
}

// touched returns when the group was last written.
func (g *group) touched() time.Time {
	var last time.Time
	for _, r := range g.rows {
		last = slices.MaxFunc([]time.Time{last, r.updated, r.created}, time.Time.Compare)
	}
	return last
}

// want returns how many rows the group should have, 0 if that is not known.
func (g *group) want() int {
	for _, r := range g.rows {
		if r.size > 0 {
			return r.size
		}
	}
	return 0
}

// complete reports whether all rows of the group are there. If some are missing, they may still
// come.
func (g *group) complete() bool {
	want := g.want()
	if want == 0 {
		want = len(g.rows)
	}
	return len(g.rows) == want && g.rows[0].index == 0 && g.rows[len(g.rows)-1].index == want-1
}

// judge finds out whether the rows of an open group contradict each other. Other groups are never
// run, so nothing need be right about them.
func (g *group) judge(unreadable []int) {
	if !g.open() {
		return
	}
	want := g.want()
	for i, r := range g.rows {
		switch {
		case r.problem != "":
			g.fail(r.problem)
		case i > 0 && r.index == g.rows[i-1].index:
			g.fail("two rows have the same transactionIndex")
		case r.size != g.rows[0].size:
			g.fail("rows disagree on transactionSize")
		case want > 0 && r.index >= want:
			g.fail("transactionIndex is beyond transactionSize")
		case r.dependsOn != g.rows[0].dependsOn:
			g.fail("rows disagree on dependsOn")
		case want == 0 && i > 0 && r.sequence != g.rows[i-1].sequence+1 && r.index == g.rows[i-1].index+1:
			g.fail("the sequences of a transaction without a size are not contiguous")
		case want == 0 && (slices.Contains(unreadable, r.at-1) || slices.Contains(unreadable, r.at+1)):
			g.fail("a malformed row is beside a transaction without a size")
		}
	}
}

func (g *group) fail(problem string) { g.failWith(CodeInvalidTask, problem) }

func (g *group) failWith(code Code, problem string) {
	if g.problem == "" {
		g.code, g.problem = code, problem
	}
}

// stamped reports whether an earlier release has claimed the whole group, which is then unapplied.
func (g *group) stamped() bool {
	return !slices.ContainsFunc(g.rows, func(r queueRow) bool {
		return r.status != StatusProcessing || r.code != stampCode || r.message != g.rows[0].message
	})
}

// set returns the rows of the group with another status and error.
func (g *group) set(now time.Time, status Status, code, message string) []queueRow {
	changed := slices.Clone(g.rows)
	for i := range changed {
		r := &changed[i]
		r.status, r.code, r.message, r.updated = status, code, message, now
		if status == StatusDone {
			r.payload = redacted
		}
		if r.fingerprint == "" && r.problem == "" && r.task.Payload != redacted {
			r.fingerprint = fingerprint(r.transaction, r.index, r.task)
		}
	}
	return changed
}

// tried is [group.set] for the result of an attempt, which it counts.
func (g *group) tried(now time.Time, status Status, code, message string) []queueRow {
	rows, attempts := g.set(now, status, code, message), g.attempts()+1
	for i := range rows {
		rows[i].attempts = attempts
	}
	return rows
}

// haveWant describes an incomplete group to people.
func (g *group) haveWant() string {
	if want := g.want(); want > 0 {
		return fmt.Sprintf("incomplete: %d of %d rows", len(g.rows), want)
	}
	return fmt.Sprintf("incomplete: %d rows, but not every transactionIndex from 0 on", len(g.rows))
}

// weight returns the bytes of the larger of the two requests that the group needs: one writes its
// rows, the other applies them and marks them as done.
func (g *group) weight() int {
	written, applied := 0, 0
	for _, r := range g.rows {
		written += encodedSize(r.values()) + 60
		p, _ := decodePayload(r.task.Operation, r.payload)
		r.payload = redacted
		applied += encodedSize(r.values()) + 400 // For the request that writes the table's row.
		for _, v := range p.fields {
			applied += encodedSize([]any{v})
		}
	}
	return max(written, applied)
}
