package sqlite

import (
	"context"
	"errors"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/store/bundled"
)

var _ bundled.RowCommitter[durable.StoredRow] = engine{}

// CommitWithRows implements [bundled.RowCommitter].
func (e engine) CommitWithRows(
	ctx context.Context, key string, fence backends.Fence, body []byte, rows []durable.StoredRow,
) (backends.Fence, error) {
	var newFence int64
	err := e.submitWrite(ctx, key, max(len(body), largestRow(rows)), func(tx *tx) (err error) {
		newFence, err = tx.storeBody(e.kind, key, int64(fence), body)
		if err != nil {
			return err
		}
		return rolledBack(tx.insertRows(e.kind, key, rows))
	})
	if err != nil {
		return 0, err // The write may still be running, and set newFence.
	}
	return backends.Fence(newFence), nil
}

// storeBody creates or replaces a record that is not pending, and returns its new fence.
func (t *tx) storeBody(kind, key string, fence int64, body []byte) (newFence int64, err error) {
	if fence == 0 {
		err = t.scanRow(insertRecord, []any{kind, key, false, nowMillis(), body, leastFence()}, &newFence, new(bool))
		return newFence, err
	}

	newFence = max(fence+1, leastFence())
	return newFence, t.execFenced(updateBody, newFence, body, kind, key, fence)
}

// rolledBack classifies the error with which a write ends its transaction before the COMMIT. It is a refusal whatever
// its result code is, such as that of a user's trigger.
func rolledBack(err error) error {
	classified, failed := errors.AsType[*backends.Error](classify(err))
	if !failed {
		return nil
	}
	return &backends.Error{Class: backends.ErrRefused, Err: classified.Err}
}
