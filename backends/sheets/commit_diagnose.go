package sheets

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets/internal/fence"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// blame looks for what makes the service refuse a batch, if it is something that stops other
// batches too. It returns err if it finds nothing. A protected table is not blamed: it stops only
// the transactions that need it, and these are found by halving.
func (q *Queue) blame(ctx context.Context, d draft, err error) error {
	failure, known := errors.AsType[*grid.Failure](err)
	blocked := errors.Is(err, fence.ErrBlocked)
	if !batchFailed(err) && !blocked || known && failure.Kind == grid.Throttled {
		return err
	}
	requestNamed := known && failure.Request > 0
	if !blocked && !requestNamed && slices.ContainsFunc(d.readBackTables, func(ref tableRef) bool { return d.from.places[ref.name] != nil }) {
		q.forget() // The batch may have been refused because it asks to see rows that are gone.
		return errorOf(errMoved)
	}
	view, readErr := q.client.Tabs(ctx)
	if readErr != nil {
		return err
	}
	needed := slices.DeleteFunc([]*grid.Tab{view.Tabs[queueTitle], view.Tabs[metaTitle], view.Tabs[fence.Title]},
		func(tab *grid.Tab) bool { return tab == nil })
	for _, tab := range view.Tabs {
		if slices.ContainsFunc(d.requests, func(r *sheetsv4.Request) bool { return edits(r, tab.ID) && (!tab.HeaderOnly || editsHeader(r)) }) {
			needed = append(needed, tab)
		}
	}
	for _, tab := range needed {
		if tab.Protected {
			return &Error{Code: CodeSheetProtected, Sheet: tab.Title, Detail: "a range of the sheet is protected"}
		}
	}

	cellLimit := grid.CellLimit(view.Cells())
	if requestNamed && !failure.AddsCells {
		cellLimit = grid.MaxCells // The refusal is not about room, so it is no sign of the lower limit.
	}
	if obstacle := obstacleOf(view, d.batch, cellLimit); obstacle != nil {
		return obstacle
	}

	located := *errorOf(err)
	for _, tab := range view.Tabs {
		if known && failure.OnSheet && tab.ID == failure.SheetID {
			located.Sheet = tab.Title
		}
	}
	return &located
}

// batchFailed reports whether the service did not apply a batch, although it took the probe after it.
func batchFailed(err error) bool {
	return errors.Is(err, fence.ErrRefused) || errors.Is(err, fence.ErrLost)
}

// undiagnosed is the error of a commit that is sent only once. Finding its cause takes further reads,
// which [Queue.attempts] makes after it has released the turn.
type undiagnosed struct {
	error
	draft draft
	view  *view // of the visible sheet that the commit writes, or nil
}

func (u *undiagnosed) Unwrap() error { return u.error }

// diagnose returns the cause of an undiagnosed error, and any other error as it is.
func (q *Queue) diagnose(ctx context.Context, err error) error {
	u, ok := errors.AsType[*undiagnosed](err)
	if !ok {
		return err
	}

	err = q.blame(ctx, u.draft, u.error)
	if u.view != nil {
		err = q.whyRefused(ctx, u.view, err)
	}
	return err
}

// edits reports whether a request changes cells, rows or columns of a sheet.
func edits(r *sheetsv4.Request, sheetID int64) bool {
	id, ok := grid.SheetOf(r)
	return ok && id == sheetID
}

func editsHeader(r *sheetsv4.Request) bool {
	return r.UpdateCells != nil && r.UpdateCells.Start.RowIndex == 0
}

// obstacleOf returns why no spreadsheet with the sheets of view and this limit of cells can take the requests, or nil.
func obstacleOf(view *grid.View, requests []*sheetsv4.Request, cellLimit int) *Error {
	cells, byID := int64(0), map[int64]*grid.Tab{}
	for _, tab := range view.Tabs {
		cells += int64(tab.Rows) * int64(tab.Cols)
		byID[tab.ID] = tab
	}
	for _, r := range requests {
		switch {
		case r.AddSheet != nil:
			p := r.AddSheet.Properties
			if err := collision(view, p.Title); err != nil {
				return err
			}
			cells += p.GridProperties.RowCount * p.GridProperties.ColumnCount
		case r.AppendDimension != nil && byID[r.AppendDimension.SheetId] != nil:
			tab := byID[r.AppendDimension.SheetId]
			across := map[string]int{"ROWS": tab.Cols, "COLUMNS": tab.Rows}
			cells += r.AppendDimension.Length * int64(across[r.AppendDimension.Dimension])
		case r.InsertDimension != nil && byID[r.InsertDimension.Range.SheetId] != nil:
			span := r.InsertDimension.Range
			across := map[string]int{"ROWS": byID[span.SheetId].Cols, "COLUMNS": byID[span.SheetId].Rows}
			cells += (span.EndIndex - span.StartIndex) * int64(across[span.Dimension])
		}
	}
	if cells > int64(cellLimit) {
		const full = "the spreadsheet is full: it may have %d,000,000 cells, and blank ones count; remove sheets, rows or columns"
		return &Error{Code: CodeTooLarge, Detail: fmt.Sprintf(full, cellLimit/1_000_000)}
	}
	return nil
}

// collision returns an error if a sheet has one of titles in another case. The service takes these
// for the same title, and this package does not.
func collision(view *grid.View, titles ...string) *Error {
	for taken := range view.Tabs {
		for _, title := range titles {
			if strings.EqualFold(taken, title) && view.Tabs[title] == nil {
				return &Error{Code: CodeSystemSheetNameCollision, Sheet: taken, Detail: "a sheet that is needed has the same title but for the case: rename this one"}
			}
		}
	}
	return nil
}
