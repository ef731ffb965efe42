package sheets

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/goferry/goferry/backends/sheets/internal/fence"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
	"github.com/goferry/goferry/failure"
)

// How many finished rows of the queue fit a response of 5 MB.
const (
	pageRows     = 10_000 // with some of their columns
	widePageRows = 5_000  // with all
)

// allRows returns a state and every row of the queue that it has, payloads included. Rows that were
// open in that state may be newer.
func (q *Queue) allRows(ctx context.Context) (*state, []queueRow, error) {
	st, err := q.read(ctx)
	if err != nil {
		return nil, nil, err
	}
	var all []queueRow
	err = q.eachPage(ctx, st, widePageRows, func(first, last int) string { return grid.Rows(queueTitle, first, last, len(queueHeader)) },
		func(tab *grid.Tab, first int) {
			rows, _ := decodeRows(tab, first)
			all = append(all, rows...)
		})
	return st, all, err
}

// eachPage reads a range of each page of the rows of st. Other processes may commit meanwhile, because
// rows that have ended keep their place and status until the layout changes. Then it returns errMoved.
// Each page may take as long as another operation.
func (q *Queue) eachPage(ctx context.Context, st *state, rows int, of func(first, last int) string, see func(tab *grid.Tab, first int)) (err error) {
	defer failure.Recover(&err) // In the user's HTTP client.
	for first := 2; first <= st.tail; first += rows {
		tab, err := patiently(ctx, func(ctx context.Context) (*grid.Tab, error) {
			return q.page(ctx, st.fence, of(first, min(st.tail, first+rows-1)))
		})
		if err != nil {
			return err
		}
		if tab == nil {
			q.forget()
			return errMoved
		}
		see(tab, first)
	}
	return nil
}

// page reads a range of the queue as of since or later. It returns nil if rows may have moved.
func (q *Queue) page(ctx context.Context, since fence.State, cells string) (tab *grid.Tab, err error) {
	err = q.settled(ctx, func(ctx context.Context) error {
		view, err := q.client.ReadBulk(ctx, fence.Range(), cells)
		if refusal, ok := errors.AsType[*grid.Failure](err); ok && refusal.Kind == grid.Refused {
			return nil
		}
		if err != nil {
			return err
		}
		f, err := q.fence.Decode(view)
		if err == nil && f.Number < since.Number {
			return errBehind
		}
		if generation(f) == generation(since) {
			tab = view.Tabs[queueTitle]
		}
		return err
	})
	return tab, err
}

// readEnded reads whole pages of finished rows from the row first on, and returns them with the number of the last
// one, at which the rest of a load must begin. It reads nothing unless the load begins far above the open rows, as it
// does after a repair or a manual edit.
func (q *Queue) readEnded(ctx context.Context, f fence.State, first int) (ended *grid.Tab, rest int, err error) {
	for ; first+widePageRows < int(f.Head); first += widePageRows {
		page, err := q.page(ctx, f, grid.Rows(queueTitle, first, first+widePageRows, len(queueHeader)))
		if err != nil {
			return nil, 0, err
		}
		if page == nil {
			q.forget()
			return nil, 0, errMoved
		}

		rows, tail := decodeRows(page, first)
		open := slices.ContainsFunc(rows, func(r queueRow) bool { return r.transaction != "" && !r.status.terminal() })
		if open || tail < first+widePageRows {
			break // These rows may change, so they must come with the fence.
		}
		ended, err = joinQueue(ended, page, first)
		if err != nil {
			return nil, 0, err
		}
	}
	return ended, first, nil
}

// joinQueue adds a page to the earlier ones, which may be nil. Both must have the same task in the row seam.
func joinQueue(earlier, page *grid.Tab, seam int) (*grid.Tab, error) {
	if earlier != nil && earlier.At(seam, columnTaskID) != page.At(seam, columnTaskID) {
		return nil, errMoved
	}
	return earlier.Extend(page), nil
}

// recallLongQueue reads the finished transactions of a queue that has several pages of them. Unlike
// [Queue.readWhole], it goes on for as long as pages arrive.
func (q *Queue) recallLongQueue(ctx context.Context) error {
	if !q.knownLarge(queueTitle) {
		return nil
	}

	st, err := q.read(ctx)
	if err != nil {
		return err
	}
	for {
		before := st.index.missing()
		_, err := q.readWhole(ctx, 0)
		if err == nil || ctx.Err() != nil || st.index.missing() == before {
			return err
		}
	}
}

// readWithoutPayloads reads all columns of the queue except the payloads, of which it reads only the header. It is for
// a queue without a working fence, to which nobody writes.
func (q *Queue) readWithoutPayloads(ctx context.Context, queue *grid.Tab) (*grid.Tab, error) {
	title, right := grid.Quote(queueTitle), grid.Column(min(queue.Cols, len(queueHeader))-1)

	var all *grid.Tab
	for first := 1; all == nil || first <= all.Rows; first += widePageRows {
		last := first + widePageRows - 1
		view, err := q.client.Read(ctx,
			fmt.Sprintf("%s!A%d:J%d", title, first, last), title+"!K1:K1", fmt.Sprintf("%s!L%d:%s%d", title, first, right, last))
		if err != nil {
			return nil, err
		}
		all = all.Extend(view.Tabs[queueTitle])
	}
	return all, nil
}
