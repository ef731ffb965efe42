package sheets

import (
	"context"
	"errors"
	"slices"
	"time"

	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets/internal/fence"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// draft is a commit that has not been sent yet.
type draft struct {
	change
	from  *state              // the state that the commit must follow
	next  fence.State         // the fence row that it writes
	meta  *metaSheet          // the meta sheet as it leaves it
	batch []*sheetsv4.Request // all of its edits but those of the fence
	sent  int64               // the time of Queue.clock when it was sent
}

// commit writes ch in one batch, which the service applies only if st is still the newest state. It
// returns the state after it, or nil if ch.layout is set: then the next read is cold. Its error is
// or wraps an *Error. The caller has the turn.
func (q *Queue) commit(ctx context.Context, st *state, ch change) (*state, error) {
	st, err := q.makeRoom(ctx, st)
	if err != nil {
		return nil, err
	}
	d := q.draft(st, ch)
	d.sent = q.clock.Add(1)
	view, err := q.send(ctx, d)
	if err != nil {
		return nil, err
	}
	q.wrote = true
	return q.settle(d, view), nil
}

// makeRoom moves the fence to a new sheet when the present one has no ids left for another commit,
// which is a commit of its own. It returns the state after that.
func (q *Queue) makeRoom(ctx context.Context, st *state) (*state, error) {
	if !q.fence.Full(st.fence) {
		return st, nil
	}
	rolled, err := q.fence.Roll(ctx, st.fence)
	if err != nil {
		return nil, q.failed(st, err)
	}
	next := *st
	next.fence = rolled
	protector{queue: q, st: &next, rolled: true, wrote: new(bool)}.run(ctx)
	return &next, nil
}

// draft works out the requests of a commit and what will be known after it. It sends nothing.
func (q *Queue) draft(st *state, ch change) draft {
	d := draft{change: ch, from: st, next: st.fence.Next()}
	q.mu.Lock()
	d.edits = q.edited
	q.mu.Unlock()
	d.assignRows(st)
	d.updateFence(st, &d.next)
	d.meta, d.batch = st.meta.set(d.metaTexts(st, d.next))
	d.batch = append(d.batch, d.queueRequests(st)...)
	for _, t := range d.tables {
		d.batch = append(d.batch, t.requests()...)
	}
	if d.layout {
		// In a full spreadsheet, only the deletions make room for a new row of the meta sheet.
		d.batch = slices.Concat(d.requests, d.batch)
	} else {
		d.batch = append(d.batch, d.requests...)
	}
	return d
}

// send sends a draft until it is known whether it was applied, or ctx ends.
// The view shows the ranges that the draft asks for; it is nil if the response that showed them was
// lost.
func (q *Queue) send(ctx context.Context, d draft) (*grid.View, error) {
	commit := q.fence.Commit
	if d.sendOnce {
		commit = q.fence.CommitOnce
	}
	view, err := commit(ctx, d.from.fence, d.next, d.batch, d.ranges(d.from)...)
	switch {
	case err == nil:
		return view, nil
	case d.sendOnce:
		return nil, &undiagnosed{error: q.failed(d.from, err), draft: d}
	}
	return nil, q.blame(ctx, d, q.failed(d.from, err))
}

// settle remembers the state that a draft led to, and returns it. If the view shows that somebody
// moved rows between the read and the commit, it counts that as an edit.
func (q *Queue) settle(d draft, view *grid.View) *state {
	q.mu.Lock()
	q.edited -= d.edits
	q.seen, q.lost = max(q.seen, d.next.Number), 0
	q.applyNext = len(d.readBackTables) > 0
	if !q.applyNext {
		q.leaveGap()
	}
	q.mu.Unlock()
	if d.layout {
		q.forget()
		return nil
	}
	if d.onReadBack != nil {
		d.onReadBack(view)
	}
	after := d.from.afterCommit(d.next, d.rows, d.added, d.meta)
	after.sent = d.sent
	if view == nil {
		q.keep(after)
		q.outdate(after) // Only a read shows whether the commit was doubled, which later ones would hide.
		return after
	}
	after.look(view, slices.DeleteFunc(slices.Clone(d.readBackTables), func(ref tableRef) bool {
		p := d.from.places[ref.name]
		return p == nil || p != after.places[ref.name] // The view shows what the old places asked for.
	}))
	q.keep(after)
	moved := func(t *table) bool { return !t.undisturbed(view) }
	if !undisturbed(view.Tabs[queueTitle], d.from, d.change) || slices.ContainsFunc(d.tables, moved) {
		q.noteEdit(0)
	}
	return after
}

// failed notes what the error of a commit after st proves about the spreadsheet, and returns it as
// an *Error.
func (q *Queue) failed(st *state, err error) error {
	q.outdate(st)
	q.mu.Lock()
	defer q.mu.Unlock()

	q.applyNext = false
	lostRace := errors.Is(err, fence.ErrConflict)
	if lostRace || batchFailed(err) {
		q.rivals = max(q.rivals, st.fence.Number+1) // Somebody has that number.
	}
	if lostRace {
		q.lost++
		q.gap = time.Now().Add(q.backoff())
	}
	return errorOf(err)
}
