package postgres

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/stable/share"
)

// sharedTx is one transaction of a [sharedView].
type sharedTx struct {
	conn  *pgx.Conn
	class share.Class
	retry bool // An earlier one with these writes was rolled back.
}

// slices returns the statements of the writes for sendQueued. A retry merges no inserts across keys, so that
// a queuedError names one write.
func (tx sharedTx) slices(byWrite [][]statement) [][]statement {
	if tx.retry {
		return byWrite
	}
	return [][]statement{slices.Concat(byWrite...)}
}

// sharedWrite begins a transaction and clears the errors of the operations that it has written.
type sharedWrite[T any] = func(ctx context.Context, tx sharedTx, ops []T, batches [][]Batch, errs []error) error

// sharing runs the batches of one group of a view. It runs a write again only if the transaction failed before
// the COMMIT was sent, so it never applies one twice. A failure of the COMMIT itself goes to all callers.
type sharing[T rowWrite] struct {
	*sharedView
	class   share.Class
	write   sharedWrite[T]
	failing atomic.Bool // The last transaction was rolled back.
}

var errViewBlocked = &backends.Error{Class: backends.ErrRefused, Err: errors.New("the transactions that the keys of the view share keep failing or timing out")}

// run holds one slot for batch and all its retries.
func (s *sharing[T]) run(ctx context.Context, batch []sharedOp[T]) []error {
	return together(ctx, s.DB, batch, func(ctx context.Context, part []sharedOp[T], errs []error) error {
		wait := slices.MinFunc(part, func(a, b sharedOp[T]) int { return cmp.Compare(a.wait, b.wait) }).wait
		return s.inSlot(ctx, s.class, wait, func() error {
			// While transactions fail, a write that has queued for long would only queue up more behind it.
			copy(errs, share.Retry(part, expired(part, s.failing.Load()), nil, func(fresh []sharedOp[T]) []error { return s.runFree(ctx, fresh, false) }))
			return nil
		})
	})
}

// expired returns errViewBlocked for the writes that have expired, if apply is set, and nil for the others.
func expired[T rowWrite](batch []sharedOp[T], apply bool) []error {
	errs := make([]error, len(batch))
	for i, op := range batch {
		if apply && time.Now().After(op.expires) {
			errs[i] = errViewBlocked
		}
	}
	return errs
}

// runFree is runAll without the writes whose rows are locked, which get errRowLocked.
func (s *sharing[T]) runFree(ctx context.Context, batch []sharedOp[T], retry bool) []error {
	if !s.locks.wary() {
		return s.runAll(ctx, batch, retry)
	}
	return share.Retry(batch, s.findLocked(ctx, rowsOf(batch)), nil, func(free []sharedOp[T]) []error { return s.runAll(ctx, free, retry) })
}

// runAll runs batch in one transaction. If that is rolled back, it runs again without the write that the
// server has named, or else in halves. Only a write that was named or has failed by itself gets errRunAlone.
func (s *sharing[T]) runAll(ctx context.Context, batch []sharedOp[T], retry bool) []error {
	errs, cause := s.attempt(ctx, batch, retry)
	if s.failing.Store(cause != nil); cause == nil {
		return errs
	}
	queued, inView := errors.AsType[*queuedError](cause)
	rowLock := isLockTimeout(cause) && !inView
	if rowLock {
		s.locks.alarm()
	} else if isLockTimeout(cause) || isState(cause, "40P01") {
		s.lastLockFailure.Store(time.Now().Unix())
	}
	// A catch-up always gets the retry that names the culprit. One that is merely too long is halved until
	// it fits, or a slow view would make no progress.
	tooLong := s.class != share.Current && errors.Is(cause, context.DeadlineExceeded)
	errs = expired(batch, s.class == share.Current || retry && !tooLong)
	culprit := -1
	if inView && retry {
		culprit = queued.slice % len(batch)
	} else if len(batch) == 1 && (retry || !rowLock) {
		culprit = 0
	}
	if culprit >= 0 {
		// A lock timeout outside the view may be the wait for its turn, which says nothing about this key.
		if errs[culprit] = errRunAlone; !rowLock && !errors.Is(cause, errRunAlone) {
			s.slots.Suspect(batch[culprit].row().in(s.name.view), 0)
		}
	}
	again := func(some []sharedOp[T]) []error { return s.runFree(ctx, some, true) }
	return share.Retry(batch, errs, nil, func(rest []sharedOp[T]) []error {
		if tooLong || retry && culprit < 0 {
			return share.Halves(rest, again)
		}
		return again(rest)
	})
}

// attempt runs one transaction, and returns the errors of its writes or why it was rolled back. The COMMIT
// has its own round trip, so that whatever a view's statements do, including hanging or ending the session,
// nothing is written.
func (s *sharing[T]) attempt(ctx context.Context, batch []sharedOp[T], retry bool) (errs []error, rolledBack error) {
	ops, batches, run := make([]T, len(batch)), make([][]Batch, len(batch)), maxTimeout
	for i, shared := range batch {
		ops[i], batches[i], run = shared.op, shared.batches, min(run, shared.run)
	}
	errs = slices.Repeat([]error{errLoneConflict}, len(batch))
	ctx, cancel := context.WithTimeout(ctx, s.config.Timeout)
	defer cancel()
	err := s.connected(ctx, func(conn *pgx.Conn) error {
		limited, cancel := context.WithTimeout(ctx, run)
		defer cancel()
		err := s.write(limited, sharedTx{conn, s.class, retry}, ops, batches, errs)
		if err == nil {
			return send(ctx, conn, s.restoreAndCommit(conn)...)
		}
		if !errors.Is(err, errLoneConflict) {
			rolledBack = err
		}
		return err
	})
	for i, op := range ops {
		if errs[i] = cmp.Or(err, errs[i]); errs[i] == nil && s.class == share.Apart {
			s.slots.Clear(op.row().in(s.name.view))
		}
	}
	return errs, rolledBack
}
