package expiry

import (
	"context"

	"github.com/goferry/goferry/internal/store/enginecall"
	"github.com/goferry/goferry/internal/store/rowstore"
)

// take adds rows of one key to the batch, up to the first that is not old, and returns their number. Unless it has taken
// them all, the key's turn is over.
func (r *run) take(ctx context.Context, rows ...rowstore.Row) (taken int) {
	for i, row := range rows {
		if !r.isOld(row) || !r.add(ctx, row) {
			return i
		}
	}
	return len(rows)
}

// add adds an old row to the batch, which it flushes first if that is full. It reports false if an older row of the key
// may have stayed, because a key must lose its oldest rows first.
func (r *run) add(ctx context.Context, row rowstore.Row) bool {
	size := len(row.Key) + len(row.ID) + len(row.Body)
	if len(r.batch) == rowstore.MaxRemovedRows || r.batchBytes+size > rowstore.MaxRemovedBytes {
		hasOlder := len(r.batch) > 0 && r.batch[len(r.batch)-1].Key == row.Key
		flushed := r.flush(ctx)
		if r.ended != nil || hasOlder && !flushed {
			return false
		}
	}

	r.batch = append(r.batch, row)
	r.batchBytes += size
	return true
}

// flush removes the rows of the batch, and reports whether its first attempt has succeeded. After that, each key gets
// an attempt of its own, because one of them may have caused the failure.
func (r *run) flush(ctx context.Context) bool {
	batch := r.batch
	r.batch, r.batchBytes = nil, 0

	byKey := map[string][]rowstore.Row{}
	for _, row := range batch {
		byKey[row.Key] = append(byKey[row.Key], row)
	}

	switch {
	case len(byKey) == 0:
		return true
	case len(byKey) == 1:
		return r.remove(ctx, batch[0].Key, batch)
	case r.remove(ctx, nil, batch):
		return true
	}

	for key, rows := range byKey {
		r.remove(ctx, key, rows)
	}
	return false
}

// remove makes one attempt. key is nil if the rows are of several keys. An error is reported even if a later attempt
// succeeds, because the count of the run may then be too low.
func (r *run) remove(ctx context.Context, key any, rows []rowstore.Row) bool {
	if !r.goesOn(ctx) {
		return false
	}

	removed, err := r.remover.RemoveUnchanged(ctx, rows)
	err = enginecall.Error(ctx, op, key, err)
	r.removed += removed

	// Only a row that is gone shows that writes work. While a synchronous standby is down, each first attempt times out
	// after its local commit, and the second finds nothing to do.
	if removed > 0 {
		r.removals = 0
	}

	switch {
	case err == nil:
		return true
	case r.scanning:
		r.end(err)
	default:
		r.fail(ctx, &r.removals, err)
	}
	return false
}
