package sqlite

import (
	"context"
	"fmt"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/base/operator"
)

// markRow is a checkpoint as markColumns selects it. The fields have the types that the driver returns, because
// database/sql would convert a number to any other type by formatting and parsing it.
type markRow struct {
	view    string
	fence   int64
	first   int64
	shown   int64
	skipped int64
	behind  int64 // 0 or 1.
	stall   string
}

// columns returns the fields of r to scan into, in the order of markColumns.
func (r *markRow) columns() []any {
	return []any{&r.view, &r.fence, &r.first, &r.shown, &r.skipped, &r.behind, &r.stall}
}

// exists reports whether r is a checkpoint. A query with markColumns also yields a row, with fence 0, for a log without
// checkpoints and for the leftover checkpoint of a dropped view.
func (r *markRow) exists() bool { return r.fence != 0 }

// mark converts r to the type of the API.
func (r *markRow) mark() backends.Mark {
	return backends.Mark{
		View:   r.view,
		Fence:  backends.Fence(r.fence),
		First:  r.first,
		Shown:  r.shown,
		Left:   int(r.skipped),
		Behind: r.behind != 0,
		Stall:  r.stall,
	}
}

// MoveMark implements durable.LogEngine.
func (e engine) MoveMark(ctx context.Context, key string, read backends.Mark, move backends.Move) (backends.Mark, error) {
	noView := guardedView{run: func(*tx) error { return nil }}
	return e.moveMark(ctx, key, read, move, noView)
}

// MoveMarkWith implements durable.TxEngine.
func (e engine) MoveMarkWith(
	ctx context.Context, key string, read backends.Mark, move backends.Move, view backends.TxView,
) (backends.Mark, error) {
	if operator.HasRetry(read.Stall) {
		e.stuck.backoffs.requestRetry(e.viewKey(key, read.View))
	}

	return e.moveMark(ctx, key, read, move, e.guard(ctx, key, view))
}

// moveMark applies move to the stored checkpoint if its fence is still read.Fence, and then calls view.run in the same
// transaction. It returns the new checkpoint.
func (e engine) moveMark(
	ctx context.Context, key string, read backends.Mark, move backends.Move, view guardedView,
) (backends.Mark, error) {
	size := len(read.View)
	for _, skipped := range move.Left {
		size = max(size, len(skipped.Cause))
	}

	moved := backends.Mark{View: read.View, First: read.First, Shown: move.Shown, Stall: move.StallAfter(read)}
	err := e.submitWrite(ctx, key, size, func(tx *tx) error {
		pendingSince := nowMillis() - move.Age.Milliseconds()
		args := []any{move.Shown, e.kind, key, read.View, int64(read.Fence), pendingSince}

		var logID, viewID int64
		var pastEnd bool
		err := tx.scanRow(moveMark, args, &logID, &viewID, &moved.Fence, &moved.Left, &moved.Behind, &pastEnd)
		if err != nil {
			return err
		}
		if pastEnd {
			return fmt.Errorf("%w: checkpoint %d is past the end of the log", backends.ErrInvalid, move.Shown)
		}

		if len(move.Left) > 0 || len(move.Done) > 0 {
			if err := tx.updateSkipped(logID, viewID, move); err != nil {
				return err
			}
			if err := tx.scanRow(countSkipped, []any{logID, viewID}, &moved.Left, &moved.Behind); err != nil {
				return err
			}
		}

		if move.Stall != "" {
			if _, err := tx.execStmt(putStall, logID, viewID, move.Shown, move.Stall); err != nil {
				return err
			}
		}
		return view.run(tx)
	}, view)
	if err != nil {
		return backends.Mark{}, err // The write may still be running, and set moved.
	}
	return moved, nil
}

// updateSkipped updates the list of entries that a view has skipped after a permanent error. It removes those in
// move.Done, which the view has projected since, and stores those in move.Left.
func (t *tx) updateSkipped(logID, viewID int64, move backends.Move) error {
	for _, pos := range move.Done {
		if _, err := t.execStmt(deleteSkipped, logID, viewID, pos); err != nil {
			return err
		}
	}

	for _, skipped := range move.Left {
		_, err := t.execStmt(putSkipped, logID, viewID,
			skipped.Pos, skipped.Since.UnixMilli(), skipped.Tries, skipped.Cause, skipped.Parked)
		if err != nil {
			return err
		}
	}
	return nil
}

// Left implements durable.LogEngine. It returns the entries of key that view has skipped.
func (e engine) Left(ctx context.Context, key, view string) ([]backends.Left, error) {
	type row struct {
		backends.Left
		sinceMillis int64
	}
	columns := func(r *row) []any { return []any{&r.Pos, &r.sinceMillis, &r.Tries, &r.Cause, &r.Parked} }
	rows, err := queryAll(ctx, e, columns, selectSkipped, e.kind, key, view)

	skipped := make([]backends.Left, len(rows))
	for i, r := range rows {
		skipped[i] = r.Left
		skipped[i].Since = time.UnixMilli(r.sinceMillis)
	}
	return skipped, err
}
