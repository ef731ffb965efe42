package sheetstore

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// CommitWithRows implements bundled.RowCommitter. The record and the rows are tasks of one transaction of the queue.
func (e engine) CommitWithRows(
	ctx context.Context, key string, fence backends.Fence, body []byte, rows []durable.StoredRow,
) (backends.Fence, error) {
	inserts := e.inserts(key, rows)
	fields := sheets.Row{columnBody: encode(body)}

	var next backends.Fence
	err := e.fenced(ctx, key, fence, e.selectRecord(key, inserts...), func(seen snapshot, r record) ([]change, error) {
		changes, rest := seen.effective(inserts)
		if len(rest) > 0 {
			return nil, rejected(fmt.Errorf("%w: the rows do not fit one transaction", backends.ErrTooLarge))
		}

		next = r.next
		return append(changes, e.advance(key, r, stateProjected, fields)), nil
	})
	if err != nil {
		return 0, markThrottle(err)
	}
	return next, nil
}

// markThrottle makes err ask for a pause if the quota caused it. Package outbox would otherwise suspect the rows, and
// commit without them, which takes more of the quota.
func markThrottle(err error) error {
	failed, ok := errors.AsType[*backends.Error](err)
	if !ok || !grid.CausedByQuota(err) {
		return err
	}
	return &backends.Error{Class: failed.Class, Err: throttleError{failed.Err}}
}

// throttleError asks for the time in which the default quota allows one request.
type throttleError struct{ error }

func (e throttleError) Unwrap() error           { return e.error }
func (throttleError) RetryAfter() time.Duration { return time.Second }
