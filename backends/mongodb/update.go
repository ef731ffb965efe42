package mongodb

import (
	"context"
	"errors"
	"slices"

	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/stable/share"
)

// logFunc changes one log in a transaction.
type logFunc func(ctx context.Context, w *writeSet, l *logState) error

// logUpdate is a change to one log.
type logUpdate struct {
	p     partition
	apply logFunc
	view  string // The transactional view that apply may run.
	// shared lets other keys into the transaction. apply must then be quick, and write nothing if it
	// fails.
	shared bool
	// stateless promises that apply does not write the head without giving it a new state.
	stateless bool
}

func (u *logUpdate) key() share.Key { return u.p.in(u.view) }

// update runs u. After an error, u.apply may still be running.
func (d *DB) update(ctx context.Context, u logUpdate) error {
	return d.keyConflicts.run(ctx, u.p, false, func() error { return d.runUpdate(ctx, u) })
}

func (d *DB) runUpdate(ctx context.Context, u logUpdate) error {
	if s := d.shardOf(u.p); u.shared {
		group := s.updates
		if u.view != "" {
			group = s.viewUpdates
		}
		if err := group.Do(ctx, &u); !errors.Is(err, share.ErrAlone) {
			return rejected(ctx, err)
		}
	}
	return d.transact(ctx, u.p, u.view, func(ctx context.Context, w *writeSet) error {
		logs, err := d.findLogs(ctx, !u.stateless, u.p)
		if err != nil {
			return err
		}
		return u.apply(ctx, w, logs[u.p])
	})
}

// sharedTries is how often a shared transaction runs before it is split. Most conflicts are with
// another shared transaction, and end with it.
const sharedTries = 8

// updateTogether runs one transaction for all updates. If that is rejected, each caller runs its
// own, so a locked key or an invalid entry affects no other.
func (d *DB) updateTogether(ctx context.Context, s *shard, updates []*logUpdate) []error {
	partitions, withState := make([]partition, len(updates)), false
	for i, u := range updates {
		partitions[i], withState = u.p, withState || !u.stateless
	}
	errs := make([]error, len(updates))
	var logsFailed, viewsFailed bool
	body := func(ctx context.Context, w *writeSet) error {
		logs, err := d.findLogs(ctx, withState, partitions...)
		if err != nil {
			return err
		}
		w.shared = new(Batch)
		for i, u := range updates {
			errs[i] = u.apply(ctx, w, logs[u.p])
		}
		if err := w.flush(ctx); err != nil {
			logsFailed = true
			return err
		}
		if err = w.shared.send(ctx, d.database); mongo.IsTimeout(err) {
			return share.ErrAlone // The others must not wait for a slow view twice.
		}
		viewsFailed = viewsFailed || err != nil
		return err
	}
	err := d.retry(ctx, sharedTries, d.timeout, func(work context.Context) error {
		run := func() error {
			return s.conflicts.run(work, logsFailed && !s.conflicts.futile(), func() error {
				return s.call(work, func(work context.Context) error { return d.attempt(ctx, work, body) })
			})
		}
		if updates[0].view == "" {
			return run()
		}
		return d.viewConflicts.run(work, viewsFailed, run)
	})
	if err == nil {
		return errs
	}
	if errors.Is(err, backends.ErrRefused) {
		err = share.ErrAlone
	}
	return slices.Repeat([]error{err}, len(updates))
}
