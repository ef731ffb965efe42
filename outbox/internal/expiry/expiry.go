// Package expiry removes the oldest rows of all keys of an engine.
package expiry

import (
	"context"
	"errors"
	"fmt"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/pipeline/enginecall"
	"github.com/goferry/goferry/internal/stable/rowstore"
)

// op names the operation in errors.
const op = "expire"

// maxReported is the number of keys whose errors a run returns. It only counts the others.
const maxReported = 10

// Judge reports whether row is old. It fails if the row cannot be decoded.
type Judge func(row rowstore.Row) (old bool, err error)

// Run removes the rows of each key up to the first that is not old, and returns how many it has removed.
func Run(ctx context.Context, engine durable.Engine, judge Judge) (removed int, err error) {
	if err := backends.Ended(ctx, op, nil); err != nil {
		return 0, err
	}

	r := &run{engine: engine, judge: judge}
	if pager, ok := durable.As[rowstore.Pager](engine); ok {
		err = r.byPages(ctx, pager)
	} else if scanner, ok := durable.As[rowstore.Scanner](engine); ok {
		err = r.byScan(ctx, scanner)
	} else {
		err = r.eachKey(ctx, r.byFence)
	}

	return r.removed, errors.Join(err, r.report())
}

// run is one pass over all keys.
type run struct {
	engine durable.Engine
	judge  Judge

	remover    rowstore.Remover // nil if the engine has only RemoveRows
	batch      []rowstore.Row   // Old rows of any keys that wait for their removal.
	batchBytes int
	removed    int

	problems   []error // One per key that was given up.
	unreported int
}

// eachKey calls expire for every key that has a record.
func (r *run) eachKey(ctx context.Context, expire func(ctx context.Context, key string) error) error {
	for from := ""; ; {
		keys, next, err := r.engine.List(ctx, durable.AllKeys, from)
		if err != nil {
			return enginecall.Error(ctx, op, nil, err)
		}

		for _, key := range keys {
			if err := backends.Ended(ctx, op, key); err != nil {
				return err
			}
			if err := expire(ctx, key); err != nil {
				return err
			}
		}

		// Old rows may be rare, and a run that is interrupted should still have removed those that it has found.
		if err := r.flush(ctx); err != nil || next == "" {
			return err
		}
		from = next
	}
}

// byScan reads the rows of all keys at once.
func (r *run) byScan(ctx context.Context, scanner rowstore.Scanner) error {
	r.remover = scanner

	finished := map[string]bool{}
	for row, err := range scanner.ScanRows(ctx) {
		if err != nil {
			return enginecall.Error(ctx, op, nil, err)
		}
		if err := backends.Ended(ctx, op, nil); err != nil {
			return err
		}
		if finished[row.Key] {
			continue
		}

		old, err := r.take(ctx, row)
		if err != nil {
			return err
		}
		finished[row.Key] = !old
	}
	return r.flush(ctx)
}

// take adds rows of one key to the batch, up to the first that is not old. It reports whether all were old.
func (r *run) take(ctx context.Context, rows ...rowstore.Row) (allOld bool, err error) {
	for _, row := range rows {
		if !r.isOld(row) {
			return false, nil
		}

		size := len(row.Key) + len(row.ID) + len(row.Body)
		if len(r.batch) == rowstore.MaxRemovedRows || r.batchBytes+size > rowstore.MaxRemovedBytes {
			if err := r.flush(ctx); err != nil {
				return false, err
			}
		}

		r.batch = append(r.batch, row)
		r.batchBytes += size
	}
	return true, nil
}

// flush removes the rows of the batch.
func (r *run) flush(ctx context.Context) error {
	if len(r.batch) == 0 {
		return nil
	}
	if err := backends.Ended(ctx, op, nil); err != nil {
		return err
	}

	removed, err := r.remover.RemoveUnchanged(ctx, r.batch)
	r.removed += removed
	r.batch, r.batchBytes = nil, 0
	return enginecall.Error(ctx, op, nil, err)
}

// isOld asks the judge. A row that cannot be decoded is reported, and is not old.
func (r *run) isOld(row rowstore.Row) bool {
	old, err := false, row.Err
	if err == nil {
		old, err = r.judge(row)
	}
	if err != nil {
		r.giveUp(Undecodable(op, row.Key, row.ID, err))
		return false
	}
	return old
}

// Undecodable returns the error of an operation that has met a row which this build cannot decode.
func Undecodable(op, key, id string, cause error) error {
	if !errors.Is(cause, backends.ErrUndecodable) {
		cause = fmt.Errorf("%w: %w", backends.ErrUndecodable, cause)
	}
	return &backends.Error{Op: op, Key: key, Class: backends.ErrRefused, Err: fmt.Errorf("row %.100q: %w", id, cause)}
}

// giveUp notes why a key may keep old rows.
func (r *run) giveUp(err error) {
	if len(r.problems) == maxReported {
		r.unreported++
		return
	}
	r.problems = append(r.problems, err)
}

func (r *run) report() error {
	err := errors.Join(r.problems...)
	if r.unreported > 0 {
		return fmt.Errorf("%w\nand %d more keys", err, r.unreported)
	}
	return err
}
