package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/stable/share"
	"github.com/goferry/goferry/schedule"
)

var errRowLocked = errors.New("another transaction has locked the key")

const (
	// briefLock is the lock timeout of a write that is likely to be blocked.
	briefLock = 20 * time.Millisecond
	// waryTime is how long writes look for locked rows first, after a lock timeout. Always looking
	// would cost a round trip.
	waryTime = 5 * time.Second
)

// locks keeps writes from waiting for the locks of other sessions while they hold a connection, or
// share a statement. One write at a time waits in the server, and the others poll.
type locks struct {
	waiter sync.Mutex // Held by the write that waits in the server.
	alone  *share.Gate
	polls  *share.Group[row]
	found  atomic.Int64 // When a write was last blocked, in Unix nanoseconds.
}

func (l *locks) alarm()     { l.found.Store(time.Now().UnixNano()) }
func (l *locks) wary() bool { return time.Since(time.Unix(0, l.found.Load())) < waryTime }

// row is the record or log that a write locks. A write with another fence is a conflict at once,
// without waiting. A fence of zero matches all.
type row struct {
	place
	isLog bool
	fence int64
}

// rowWrite is a write that can share a statement.
type rowWrite interface {
	sized
	row() row
}

func (op *commitOp) row() row { return row{op.place, false, op.fence} }
func (op *settleOp) row() row { return row{op.place, false, op.fence} }
func (op *putOp) row() row    { return row{op.place, false, -1} } // It does not lock the record.
func (op *logOp) row() row    { return row{op.place, true, int64(op.read)} }
func (op *moveOp) row() row   { return row{op.place, true, 0} }

func (r row) in(view string) share.Key { return share.Key{Kind: r.kind, View: view, Key: r.key} }

// findLocked returns errRowLocked for the rows that are locked, without waiting. It ignores other
// errors, which the writes will meet themselves.
func (d *DB) findLocked(ctx context.Context, all []row) []error {
	kinds, keys := placesOf(all)
	isLog, fences, errs := make([]bool, len(all)), make([]int64, len(all)), make([]error, len(all))
	for i, r := range all {
		isLog[i], fences[i] = r.isLog, r.fence
	}
	find := statement{d.sql.locked, []any{kinds, keys, isLog, fences}, func(rows pgx.Rows) error {
		var n int64
		if err := rows.Scan(&n); err != nil {
			return err
		}
		errs[n-1] = errRowLocked
		return nil
	}}
	err := d.session(ctx, func(conn *pgx.Conn) error {
		return send(ctx, conn, statement{sql: begin}, pinWithin(briefLock), find, statement{sql: "ROLLBACK"})
	})
	if isLockTimeout(err) { // The whole table is locked.
		return slices.Repeat([]error{errRowLocked}, len(all))
	}
	return errs
}

// pinWithin is pin with a lock timeout.
func pinWithin(lock time.Duration) statement {
	if lock == asSession {
		return pin
	}
	return statement{sql: fmt.Sprintf("%s, set_config('lock_timeout', '%d', true)", pin.sql, max(1, lock.Milliseconds()))}
}

// isBlocked reports whether a write has certainly failed, and only for the moment.
func isBlocked(err error) bool {
	return err != nil && !errors.Is(err, backends.ErrUnknown) && (isLockTimeout(err) || errors.Is(err, errRowLocked) || errors.Is(err, share.ErrBusy))
}

// aroundLocks runs the writes of batch whose rows are not locked. The others get share.ErrAlone.
func aroundLocks[T rowWrite](ctx context.Context, d *DB, batch []T, run func(context.Context, []T) []error) (errs []error) {
	wary := d.locks.wary()
	if wary {
		errs = slices.Repeat([]error{errRowLocked}, len(batch))
	} else if errs = run(withLockTimeout(ctx, d.config.LockTimeout/4), batch); !slices.ContainsFunc(errs, isBlocked) {
		return errs
	}
	var rows []row
	var at []int
	for i, err := range errs {
		if isBlocked(err) {
			rows, at = append(rows, batch[i].row()), append(at, i)
			errs[i] = fmt.Errorf("%w: %w", share.ErrAlone, err)
		}
	}
	var free []T
	for i, locked := range d.findLocked(ctx, rows) {
		if locked == nil {
			at[len(free)], free = at[i], append(free, batch[at[i]])
		} else {
			errs[at[i]] = share.ErrAlone
		}
	}
	if !wary { // Only a timeout counts: under load, some row is always locked for a moment.
		d.locks.alarm()
	}
	if len(free) == 0 || len(free) == len(rows) && !wary { // Or the lock is on another row, and would be met again.
		return errs
	}
	for i, err := range run(withLockTimeout(ctx, briefLock), free) {
		if errs[at[i]] = err; isBlocked(err) {
			errs[at[i]] = fmt.Errorf("%w: %w", share.ErrAlone, err)
		}
	}
	return errs
}

// writes is the group of one type of write.
type writes[T rowWrite] struct {
	*share.Group[T]
	run func(context.Context, []T) []error
}

func newWrites[T rowWrite](d *DB, run func(context.Context, []T) []error) *writes[T] {
	config := groupConfig(d, func(ctx context.Context, batch []T) []error {
		if len(batch) == 1 && d.locks.waiter.TryLock() {
			defer d.locks.waiter.Unlock()
			return run(withLockTimeout(ctx, asSession), batch)
		}
		return aroundLocks(ctx, d, batch, run)
	})
	config.Gate, config.Key = d.locks.alone, func(op T) share.Key { return op.row().in("") }
	return &writes[T]{share.New(config), run}
}

func (w *writes[T]) do(ctx context.Context, d *DB, op T) error {
	if err := w.Do(ctx, op); !errors.Is(err, share.ErrAlone) {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, d.config.Timeout)
	defer cancel()
	return d.despiteLocks(ctx, op.row(), func(ctx context.Context) error { return w.run(ctx, []T{op})[0] })
}

// despiteLocks repeats the write of one key until no lock is in its way. Polling ends after half of
// Config.Timeout with a definite failure.
func (d *DB) despiteLocks(ctx context.Context, r row, write func(context.Context) error) error {
	return poll(ctx, d.config.Timeout/2, func() (blocked bool, err error) {
		if d.locks.waiter.TryLock() {
			defer d.locks.waiter.Unlock()
			if err = write(withLockTimeout(ctx, asSession)); err == nil {
				d.locks.alone.Clear(r.in(""))
			}
			return false, err
		}
		if err = d.locks.polls.Do(ctx, r); err == nil {
			err = d.locks.alone.Do(ctx, r.in(""), silence, func(context.Context) error { return write(withLockTimeout(ctx, briefLock)) })
		}
		return isBlocked(err), err
	})
}

// poll repeats try while that is blocked, for about limit at most.
func poll(ctx context.Context, limit time.Duration, try func() (blocked bool, err error)) error {
	for began, backoff := time.Now(), 2*time.Millisecond; ; backoff = min(2*backoff, 2*slowCall) {
		blocked, err := try()
		if !blocked {
			return err
		}
		if time.Since(began) >= limit || schedule.Sleep(ctx, backoff) != nil {
			if _, done := errors.AsType[*backends.Error](err); done {
				return err
			}
			return &backends.Error{Class: backends.ErrRefused, Err: errors.Join(err, ctx.Err())}
		}
	}
}
