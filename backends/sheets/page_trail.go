package sheets

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets/internal/fence"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/schedule"
)

// trail is the commit that a reader of pages has got to. Each page includes the end of the queue, and so shows
// which tasks were applied since the previous one. A trail is not changed once it is made.
//
// The reader cannot use the queue's shared state for that. A page takes seconds to arrive, and a state that is older
// than a commit of this process is rejected.
type trail struct {
	fence fence.State
	from  int          // the tasks above this row of the queue had ended
	ended map[int]bool // the rows from there on that had ended too
}

// errTrailLost says that rows of the queue have moved, as they do in a cleanup.
var errTrailLost = errors.New("rows of the queue moved while a table was read")

func trailOf(st *state) trail {
	t := trail{fence: st.fence, from: max(st.firstRow, st.firstUnsettled()), ended: map[int]bool{}}
	for _, r := range st.rows {
		t.ended[r.at] = r.status.terminal()
	}
	return t
}

// tasksRange returns the range with the sequence, status, operation, table and key of the tasks that may end.
func (t trail) tasksRange() string { return fmt.Sprintf("%s!D%d:I", grid.Quote(queueTitle), t.from) }

// leadsTo reports whether the rows of the queue are still in their places at the commit f.
func (t trail) leadsTo(f fence.State) bool {
	return generation(f) == generation(t.fence) && sameFence(t.fence, f)
}

// tablePage is what one response shows of a table.
type tablePage struct {
	tab   *grid.Tab
	trail trail      // as of this response
	tasks []queueRow // applied to the table since the previous page, in order
	// refusal is the error of a request for rows that may no longer exist. tab then has only the header.
	refusal error
}

func (p tablePage) count(op Operation) int {
	n := 0
	for _, r := range p.tasks {
		if r.task.Operation == op {
			n++
		}
	}
	return n
}

// pageIn returns the page that follows t in a view of the commit f. The view must show t.tasksRange.
func (t trail) pageIn(view *grid.View, f fence.State, ref tableRef) (tablePage, error) {
	switch {
	case f.Number < t.fence.Number:
		return tablePage{}, errBehind
	case !t.leadsTo(f):
		return tablePage{}, errTrailLost
	}

	next := trail{fence: f, from: max(t.from, int(min(f.Head, f.Tail))), ended: map[int]bool{}}
	page := tablePage{tab: view.Tabs[ref.title], trail: next}
	rows, _ := decodeRows(view.Tabs[queueTitle], t.from)
	for _, r := range rows {
		next.ended[r.at] = r.status.terminal()
		if r.status == StatusDone && !t.ended[r.at] && r.task.Sheet == ref.name && !ref.visible {
			page.tasks = append(page.tasks, r)
		}
	}
	slices.SortFunc(page.tasks, func(a, b queueRow) int { return cmp.Compare(a.sequence, b.sequence) })
	return page, nil
}

// rangeReader returns one response with the given ranges.
type rangeReader func(ctx context.Context, ranges ...string) (*grid.View, error)

// readByWrite returns a reader that gives the meta sheet the title that it already has, and takes the ranges from
// the response. They are current, and need not fit a URL.
func (q *Queue) readByWrite(meta *metaSheet) rangeReader {
	return func(ctx context.Context, ranges ...string) (*grid.View, error) {
		return q.client.Repeat(ctx, []*sheetsv4.Request{grid.Rename(meta.id, metaTitle)}, ranges...)
	}
}

// nextPage reads the header of a table and further ranges, as of t or later. Each page may take as long as another
// operation.
func (q *Queue) nextPage(ctx context.Context, t trail, ref tableRef, read rangeReader, ranges []string) (_ tablePage, err error) {
	defer failure.Recover(&err) // In the user's HTTP client.
	ctx, cancel := patient(ctx)
	defer cancel()

	// Unless deletions explain a refusal, it may come from a stale view of a grid that has just grown.
	waits := doubting.Start()
	for {
		page, err := q.pageOrHeader(ctx, t, ref, read, ranges)
		delay, again := waits.Next(nil)
		if err != nil || !grid.Rejected(page.refusal) || page.count(OpDelete) > 0 || !again {
			return page, err
		}
		if err := schedule.Sleep(ctx, delay); err != nil {
			return tablePage{}, q.client.Interrupted(err)
		}
	}
}

// pageOrHeader reads a page. If that is refused, it reads one without ranges to find out why.
func (q *Queue) pageOrHeader(ctx context.Context, t trail, ref tableRef, read rangeReader, ranges []string) (tablePage, error) {
	page, refusal := q.settledPage(ctx, t, ref, read, ranges)
	if !mayLackRange(ctx, refusal) {
		return page, refusal
	}

	page, err := q.settledPage(ctx, t, ref, q.client.Read, nil)
	if !grid.Rejected(err) {
		page.refusal = refusal
		return page, err
	}

	left, err := q.existing(ctx, []tableRef{ref})
	if err == nil && len(left) == 0 {
		err = &Error{Code: CodeSheetNotFound, Sheet: ref.title, Detail: "the sheet is gone"}
	}
	return tablePage{}, cmp.Or(err, errTrailLost)
}

// settledPage repeats the read of a page while it is stale.
func (q *Queue) settledPage(ctx context.Context, t trail, ref tableRef, read rangeReader, ranges []string) (page tablePage, err error) {
	ranges = append([]string{fence.Range(), t.tasksRange(), grid.RowRange(ref.title, 1)}, ranges...)
	err = q.settled(ctx, func(ctx context.Context) error {
		view, err := read(ctx, ranges...)
		if err != nil {
			return err
		}
		f, err := q.fence.Decode(view)
		if err != nil {
			return err
		}
		if view.Tabs[ref.title] == nil || view.Tabs[queueTitle] == nil {
			return errTrailLost
		}
		page, err = t.pageIn(view, f, ref)
		return err
	})
	return page, err
}

// mayLackRange reports whether a request may have failed because one of its ranges no longer exists.
func mayLackRange(ctx context.Context, err error) bool {
	failure, ok := errors.AsType[*grid.Failure](err)
	return ok && failure.Kind != grid.Denied && ctx.Err() == nil
}

// mustRestart reports whether err means that the pages which were read are of no use.
func mustRestart(err error) bool { return errors.Is(err, errShifted) || errors.Is(err, errTrailLost) }
