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

var (
	errRowLocked = errors.New("another transaction has locked the key")
	// errLockWait marks a lock timeout that the store has set, as opposed to that of the session.
	errLockWait = errors.New("another transaction holds a lock")
)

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
	polls  *share.Group[row]
	tries  *share.Gate  // For the retries of writes without a group, which cannot poll.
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

func rowsOf[T rowWrite](batch []T) []row {
	rows := make([]row, len(batch))
	for i, op := range batch {
		rows[i] = op.row()
	}
	return rows
}

// findLocked returns errRowLocked for the rows that are locked, without waiting, and sets their keys apart
// until it finds them free. It ignores other errors, which the writes will meet themselves.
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
		errs = slices.Repeat([]error{errRowLocked}, len(all))
	}
	for i, r := range all {
		if errs[i] != nil {
			d.slots.Suspect(r.in(""), 0)
		} else {
			d.slots.Clear(r.in(""))
		}
	}
	return errs
}

// asSession leaves the lock timeout of a write to the session.
const asSession = -1

// writeFunc runs a batch of writes, which wait for a lock for at most the given time.
type writeFunc[T any] = func(ctx context.Context, lock time.Duration, batch []T) []error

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

// aroundLocks runs the writes of batch that no lock blocks. A write gets errRowLocked if the server names
// its row, and errLockWait if it has timed out by itself.
func aroundLocks[T rowWrite](ctx context.Context, d *DB, batch []T, run writeFunc[T]) []error {
	within := func(timeout time.Duration, some []T) []error {
		errs := run(ctx, timeout, some)
		for i, err := range errs {
			if isBlocked(err) {
				errs[i] = fmt.Errorf("%w: %w", errLockWait, err)
			}
		}
		return errs
	}
	var warily func([]T) []error
	warily = func(some []T) []error {
		return share.Retry(some, d.findLocked(ctx, rowsOf(some)), nil, func(free []T) []error {
			errs := within(briefLock, free)
			if len(free) == 1 {
				return errs
			}
			return share.Retry(free, errs, errLockWait, func(blocked []T) []error { return share.Halves(blocked, warily) })
		})
	}
	if d.locks.wary() {
		return warily(batch)
	}
	return share.Retry(batch, within(d.config.LockTimeout/4, batch), errLockWait, func(blocked []T) []error {
		d.locks.alarm() // Only a timeout counts: under load, some row is always locked for a moment.
		return warily(blocked)
	})
}

// writes is the group of one type of write. Only the holder of locks.waiter waits for a lock as long as its
// session allows. Any other write gives up soon, with nothing applied, and do repeats it.
type writes[T rowWrite] struct {
	*share.Group[T]
	run writeFunc[T]
	// retries has the writes that wait for a lock that findLocked does not see. They would block Group again.
	retries *share.Group[T]
}

func newWrites[T rowWrite](d *DB, run writeFunc[T]) *writes[T] {
	config := groupConfig(d, func(ctx context.Context, batch []T) []error {
		if len(batch) == 1 && d.locks.waiter.TryLock() {
			defer d.locks.waiter.Unlock()
			return run(ctx, asSession, batch)
		}
		return aroundLocks(ctx, d, batch, run)
	})
	retries := config
	retries.Workers, retries.Slow = 1, 0
	return &writes[T]{share.New(config), run, share.New(retries)}
}

func (w *writes[T]) close() {
	w.Close()
	w.retries.Close()
}

// do runs op. If a lock blocks it, it waits outside the group until its row is free, and joins again.
func (w *writes[T]) do(ctx context.Context, d *DB, op T) error {
	key, last := op.row().in(""), errRowLocked
	if !d.slots.Suspects(key) {
		if last = w.Do(ctx, op); !errors.Is(last, errRowLocked) && !errors.Is(last, errLockWait) {
			return last
		}
	}
	ctx, cancel := context.WithTimeout(ctx, d.config.Timeout)
	defer cancel()
	err := d.despiteLocks(ctx, func() error { return w.run(ctx, asSession, []T{op})[0] }, func() error {
		if err := d.locks.polls.Do(ctx, op.row()); err != nil {
			return err
		}
		group := w.Group
		if errors.Is(last, errLockWait) {
			group = w.retries
		}
		last = group.Do(ctx, op)
		return last
	})
	if err == nil {
		d.slots.Clear(key)
	}
	return err
}

// despiteLocks repeats a write until no lock is in its way. One write at a time calls wait, which waits in
// the server, and the others call try. That ends after half of Config.Timeout with a definite failure.
func (d *DB) despiteLocks(ctx context.Context, wait, try func() error) error {
	return poll(ctx, d.config.Timeout/2, func() (blocked bool, err error) {
		if d.locks.waiter.TryLock() {
			defer d.locks.waiter.Unlock()
			return false, wait()
		}
		err = try()
		return isBlocked(err), err
	})
}

// whenFree calls try, and repeats it for about limit at most while r is locked. It looks for the lock first
// if r was locked the last time, or if look is set.
func (d *DB) whenFree(ctx context.Context, r row, look bool, limit time.Duration, try func() error) error {
	return poll(ctx, limit, func() (blocked bool, err error) {
		if look || d.slots.Suspects(r.in("")) {
			err = d.locks.polls.Do(ctx, r)
		}
		if err == nil {
			err = try()
		}
		return errors.Is(err, errRowLocked), err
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
