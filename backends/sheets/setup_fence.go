package sheets

import (
	"context"
	"fmt"
	"slices"

	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets/internal/fence"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// layFirstFence makes the internal sheets and the first fence in one batch, so that there never is
// a queue without a fence.
func (q *Queue) layFirstFence(ctx context.Context) error {
	view, err := q.client.Tabs(ctx)
	if err != nil {
		return err
	}
	if err := collision(view, fence.Title, fence.PrevTitle, metaTitle, queueTitle); err != nil {
		return err
	}
	if tab := view.Tabs[fence.Title]; tab != nil {
		if !q.fence.Ours(tab.ID) {
			return fence.ErrForeign
		}
		return nil
	}
	remains, meta, requests, err := q.remains(ctx, view)
	if err != nil {
		return err
	}
	if _, fenced := meta.rows[fenceKey]; fenced {
		return fence.ErrMissing
	}
	s, err := q.fence.First(ctx, 0, 0)
	if err != nil {
		return err
	}
	remains.RemovedSequence = remains.Counter // Gaps below it are older than the fence, and no holes.
	if err = q.lay(ctx, s, remains, meta, nil, requests); err == nil {
		q.wrote = true
	}
	return err
}

// repairGap is how many commit numbers a repair skips at least.
const repairGap = 1000

// sameFence reports whether no repair has come between two commits. The fence also moves to a new sheet after every
// thousand commits, but that moves no row, and so is no reason to read the queue and the tables' keys again.
func sameFence(before, after fence.State) bool {
	return after.Epoch == before.Epoch || after.Epoch == before.Epoch+1 && after.Number-before.Number < repairGap
}

// RepairFence replaces a fence that was deleted, edited, rewound, or copied from another
// spreadsheet. Sequences continue where they were. Stop other writers first if you can. Their
// batches in flight are rejected, because the sheets that they refer to are deleted.
func (q *Queue) RepairFence(ctx context.Context) error {
	ctx, cancel := patient(ctx)
	defer cancel()
	view, err := q.client.Tabs(ctx)
	if err != nil {
		return errorOf(err)
	}
	old, before, err := q.fenceRemains(ctx, view)
	if err != nil {
		return errorOf(err)
	}
	if view.Tabs[metaTitle] == nil || view.Tabs[queueTitle] == nil {
		return &Error{Code: CodeConfiguration, Detail: "there is no queue to lay a fence over"}
	}
	remains, meta, requests, err := q.remains(ctx, view)
	if err != nil {
		return errorOf(err)
	}
	var m mirror
	_, _ = meta.load(fenceKey, &m) // If it cannot be read, the other sources have to do.
	marks, err := q.fence.Marks(ctx)
	if err != nil {
		return errorOf(err)
	}
	q.mu.Lock()
	number := max(m.Number, before.Number, q.seen, q.rivals) + marks + repairGap
	q.mu.Unlock()
	s, err := q.fence.First(ctx, number-1, max(m.Epoch, before.Epoch)+1)
	if err != nil {
		return errorOf(err)
	}
	remains.Counter = max(remains.Counter, m.Counter, before.Counter)
	remains.Layout, remains.Tampered = before.Layout, before.Tampered
	remains.RemovedSequence, remains.RemovedAt = before.RemovedSequence, before.RemovedAt
	if err := q.lay(ctx, s, remains, meta, old, requests); err != nil {
		return errorOf(err)
	}
	return nil
}

// fenceRemains returns the ids of the fence sheets that are to be deleted, and what can still be
// read of the fence row.
func (q *Queue) fenceRemains(ctx context.Context, view *grid.View) (old []int64, s fence.State, err error) {
	for _, title := range []string{fence.Title, fence.PrevTitle} {
		tab := view.Tabs[title]
		if tab == nil {
			continue
		}
		if !q.fence.Ours(tab.ID) {
			return nil, s, &Error{Code: CodeSystemSheetNameCollision, Sheet: title, Detail: "the sheet is not one of the fence's: rename it"}
		}
		old = append(old, tab.ID)
	}
	if view.Tabs[fence.Title] == nil {
		return old, s, nil
	}
	shown, err := q.client.Read(ctx, fence.Range())
	if grid.Rejected(err) {
		return old, s, nil // Somebody cut the grid of the sheet.
	}
	if err != nil {
		return nil, s, fmt.Errorf("reading the fence: %w", err)
	}
	return old, q.fence.Remains(shown), nil
}

// remains describes the queue as its rows show it, for a spreadsheet whose fence is missing or
// broken. It also returns the meta sheet, and the requests that add what the two sheets lack.
func (q *Queue) remains(ctx context.Context, view *grid.View) (fence.State, *metaSheet, []*sheetsv4.Request, error) {
	meta, addMeta, err := q.metaRemains(ctx, view.Tabs[metaTitle])
	if err != nil {
		return fence.State{}, nil, nil, err
	}
	s, addQueue, err := q.queueRemains(ctx, view.Tabs[queueTitle])
	return s, meta, append(addMeta, addQueue...), err
}

// metaRemains returns the meta sheet, and the requests that make it if there is none.
func (q *Queue) metaRemains(ctx context.Context, tab *grid.Tab) (*metaSheet, []*sheetsv4.Request, error) {
	if tab == nil {
		made := &metaSheet{id: metaSheetID, gridRows: 2, last: 1, rows: map[string]metaRow{}}
		return made, q.addInternal(metaSheetID, metaTitle, []any{"key", "value"}), nil
	}
	shown, err := q.client.Read(ctx, metaRange)
	if err != nil {
		return nil, nil, err
	}
	meta := decodeMeta(shown.Tabs[metaTitle])
	return meta, nil, meta.checkFormat()
}

// queueRemains returns what the rows of the queue say, and the requests that make its sheet or
// complete its columns.
func (q *Queue) queueRemains(ctx context.Context, tab *grid.Tab) (fence.State, []*sheetsv4.Request, error) {
	s := fence.State{Head: 2, Tail: 1}
	foreign := &Error{Code: CodeSchemaDrift, Sheet: queueTitle, Row: 1, Detail: "the header is not the queue's"}
	switch {
	case tab == nil:
		return s, q.addInternal(queueSheetID, queueTitle, anyTexts(queueHeader)), nil
	case tab.Cols < legacyColumns:
		return s, nil, foreign
	}
	tab, err := q.readWithoutPayloads(ctx, tab)
	if err != nil {
		return s, nil, err
	}
	width := tab.Width(1)
	if width != 0 && width < legacyColumns || !slices.Equal(tab.Row(1, width), anyTexts(queueHeader[:min(width, len(queueHeader))])) {
		return s, nil, foreign
	}
	var requests []*sheetsv4.Request
	if tab.Cols < len(queueHeader) {
		requests = append(requests, grid.AddColumns(tab.ID, len(queueHeader)-tab.Cols))
	}
	requests = append(requests, grid.Room(tab.ID, tab.Rows+1, max(0, 2-tab.Rows), tab.Rows)...)
	requests = append(requests, grid.Write(tab.ID, 1, 0, [][]any{anyTexts(queueHeader)}))
	rows, tail := decodeRows(tab, 2)
	describe(&s, rows, tail)
	return s, requests, nil
}

// addInternal returns the requests that add an internal sheet with a header row.
func (q *Queue) addInternal(id int64, title string, header []any) []*sheetsv4.Request {
	return []*sheetsv4.Request{grid.AddTab(id, title, 2, len(header), !q.config.ShowInternal), grid.Write(id, 1, 0, [][]any{header}), grid.FreezeHeader(id)}
}

// describe fills in what the fence row says of the rows of a queue.
func describe(s *fence.State, rows []queueRow, tail int) {
	s.Head, s.Tail = int64(tail+1), int64(tail)
	groups, _ := groupRows(rows)
	for _, g := range groups {
		if g.open() {
			s.Head = min(s.Head, int64(g.firstRow()))
		}
	}
	for _, r := range rows {
		s.Counter = max(s.Counter, r.sequence)
		addToCount(s, r.status, 1)
	}
}

// lay writes the fence s over the queue that remains describes, and deletes the old fence sheets.
func (q *Queue) lay(ctx context.Context, s, remains fence.State, meta *metaSheet, old []int64, requests []*sheetsv4.Request) error {
	s.Head, s.Tail, s.Counter, s.Counts = remains.Head, remains.Tail, remains.Counter, remains.Counts
	s.Layout, s.Tampered, s.Foreign = remains.Layout+1, remains.Tampered, 1
	s.RemovedSequence, s.RemovedAt = remains.RemovedSequence, remains.RemovedAt
	s = s.Sealed(nil)
	_, mirrored := meta.set(map[string]string{fenceKey: jsonText(mirrorOf(s))})
	q.forget()
	requests = append(requests, mirrored...)
	if err := q.fence.Lay(ctx, s, old, requests); err != nil {
		return q.blame(ctx, draft{batch: requests}, err)
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.seen = s.Number
	return nil
}
