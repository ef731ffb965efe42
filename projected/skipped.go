package projected

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
)

// A view made by Tail or Skipping skips an entry whose row fails permanently, so that the entry does not block
// its key. The store keeps the skipped entries with the checkpoint, and sweepers retry them.

// maxSkipped is the most entries of one log that a view skips. A view that rejects more is itself at fault,
// and stops at the next failure.
const maxSkipped = 1000

// advanceFor turns the per-row errors of one page, which begins at the checkpoint, into a checkpoint update. The
// update advances over written and skipped rows, and stops at the first failed row that cannot be skipped. The result
// cause is the error of that row, or nil if there is none. No further row is skipped once the log has skipLimit
// skipped entries.
//
// A failed row is skipped only if another row succeeded or it was the only row. Otherwise an outage, in
// which every row fails, would skip them all.
func (c *cursor) advanceFor(rowErrs []error, skipLimit int) (next backends.Move, cause error) {
	next.Shown = c.Shown
	canBlameRow := len(rowErrs) == 1 || slices.Contains(rowErrs, nil)

	for _, err := range rowErrs {
		if err != nil {
			rowAtFault := canBlameRow && failure.IsPermanent(err)
			atLimit := c.Left+len(next.Left) >= skipLimit
			if !rowAtFault || atLimit {
				return next, err
			}

			c.skipCauses[next.Shown] = err
			next.Left = append(next.Left, backends.Left{Pos: next.Shown, Refusal: addFailure(backends.Refusal{}, err)})
		}
		next.Shown++
	}
	return next, nil
}

// loadSkipped reads the entries of key that the view of c has skipped, and replaces c.skipCauses with their
// causes.
func loadSkipped[K comparable, S any, ID comparable, T any](
	env backends.LogStore[K, S, ID, T], ctx context.Context, key K, c *cursor,
) ([]backends.Left, error) {
	skipped, err := env.Left(ctx, key, c.View)

	c.skipCauses = map[int64]error{}
	for _, entry := range skipped {
		c.skipCauses[entry.Pos] = fmt.Errorf("%w: %s", ErrLeftOut, entry.Cause)
	}
	return skipped, err
}

// retrySkipped retries, one by one, the skipped entries whose backoff has ended. It returns nil if no skipped
// entry remains, apart from those that were parked before.
func (p *entryProjection[R, K, S, ID, T]) retrySkipped(ctx context.Context) (cause error) {
	skipped, err := loadSkipped(p.env, ctx, p.key, p.cursor)
	if err != nil {
		return err
	}

	retriedAny := false
	for _, entry := range skipped {
		// The retry of an earlier entry may have reloaded skipCauses, in saveWithRetry. If this entry is then missing
		// from skipCauses, another sweeper has projected it.
		if entry.Parked || p.cursor.skipCauses[entry.Pos] == nil {
			continue
		}

		if isRetryDue(entry) {
			// Stop if a Provided.Call or another visit waits for the key, but only after one retry. Otherwise the
			// skipped entries of a busy key would never be retried.
			if retriedAny && ctx.Err() == nil && preemptionOf(ctx).Err() != nil {
				return cmp.Or(cause, ErrBehind)
			}
			retriedAny = true

			updated, projected, err := p.retryEntry(ctx, entry)
			if err != nil {
				return err
			}
			if projected {
				continue
			}
			entry = updated
		}

		// Report the first entry that remains, unless this visit has parked one.
		if cause == nil || entry.Parked {
			cause = skippedError(entry)
		}
	}
	return cause
}

// retryEntry delivers one skipped entry again, and reports whether it is projected. If the view rejects it
// permanently once more, the failure is counted, which may park the entry (see [Park]). The new failure history is
// saved in the store, and returned in the result updated.
func (p *entryProjection[R, K, S, ID, T]) retryEntry(
	ctx context.Context, entry backends.Left,
) (updated backends.Left, projected bool, err error) {
	rows, _, err := p.readPage(ctx, entry.Pos, 1)
	if err != nil {
		return entry, false, err
	}

	rowErrs, err := p.writePage(p, ctx, rows, backends.Move{Shown: p.cursor.Shown, Done: []int64{entry.Pos}})
	switch {
	case err != nil:
		return entry, false, err
	case rowErrs == nil:
		return entry, true, nil
	case !failure.IsPermanent(rowErrs[0]):
		return entry, false, rowErrs[0]
	}

	entry.Refusal = sweepValuesOf(ctx).park.afterFailure(ctx, entry.Refusal, rowErrs[0])
	err = p.save(ctx, entry.Pos, backends.Move{Shown: p.cursor.Shown, Left: []backends.Left{entry}})
	return entry, false, err
}

// isRetryDue reports whether the backoff of a skipped entry has ended. The store has the number of failures and the
// time of the first, but not the time of the last. So the next retry is due at a certain time after the first
// failure. That time doubles with each failure until it is about an hour, and then grows by an hour with each.
func isRetryDue(entry backends.Left) bool {
	const maxDoublings = 12

	exponential := time.Second << min(entry.Tries, maxDoublings)
	linear := time.Duration(max(entry.Tries-maxDoublings, 0)) * time.Hour
	return time.Since(entry.Since) >= exponential+linear
}

// skippedError returns the error with which a visit reports an entry that is still skipped.
func skippedError(entry backends.Left) error {
	err := fmt.Errorf("%w: the one at %d, since %s: %s", ErrLeftOut, entry.Pos, entry.Since.Format(time.DateTime), entry.Cause)
	if entry.Parked {
		return fmt.Errorf("%w: %w", ErrParked, err)
	}
	return err
}
