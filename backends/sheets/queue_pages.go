package sheets

import (
	"context"
	"errors"

	"github.com/goferry/goferry/backends/sheets/internal/fence"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
	"github.com/goferry/goferry/failure"
)

// pageRows is how many rows of the queue one response holds: about 8 MB if they are done.
const pageRows = 10_000

// allRows returns a state and every row of the queue that it has, payloads included. Rows that were
// open in that state may be newer.
func (q *Queue) allRows(ctx context.Context) (*state, []queueRow, error) {
	st, err := q.read(ctx)
	if err != nil {
		return nil, nil, err
	}
	var all []queueRow
	err = q.eachPage(ctx, st, func(first, last int) string { return grid.Rows(queueTitle, first, last, len(queueHeader)) },
		func(tab *grid.Tab, first int) {
			rows, _ := decodeRows(tab, first)
			all = append(all, rows...)
		})
	return st, all, err
}

// eachPage reads a range of each page of the rows of st. Other processes may commit meanwhile, because
// rows that have ended keep their place and status until the layout changes. Then it returns errMoved.
// Each page may take as long as another operation.
func (q *Queue) eachPage(ctx context.Context, st *state, of func(first, last int) string, see func(tab *grid.Tab, first int)) (err error) {
	defer failure.Recover(&err) // In the user's HTTP client.
	for first := 2; first <= st.tail; first += pageRows {
		tab, err := patiently(ctx, func(ctx context.Context) (*grid.Tab, error) {
			return q.page(ctx, st.fence, of(first, min(st.tail, first+pageRows-1)))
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
