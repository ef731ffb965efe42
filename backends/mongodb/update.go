package mongodb

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable/group"
)

// logFunc changes one log in a transaction.
type logFunc func(ctx context.Context, w *writeSet, l *logState) error

// logUpdate is a change to one log.
type logUpdate struct {
	p     partition
	apply logFunc
	// group, unless it is nil, shares a transaction with other keys. apply must then be quick, and
	// write nothing if it fails.
	group *group.Group[*logUpdate]
}

type updateGroup = group.Group[*logUpdate]

var errRunAlone = errors.New("the update needs its own transaction")

// update runs u. After an error, u.apply may still be running.
func (d *DB) update(ctx context.Context, u logUpdate) error {
	if u.group != nil {
		if err := u.group.Do(ctx, &u); !errors.Is(err, errRunAlone) {
			return rejected(ctx, err)
		}
	}
	return d.transact(ctx, func(ctx context.Context, w *writeSet) error {
		logs, err := d.loadLogs(ctx, u.p)
		if err != nil {
			return err
		}
		return u.apply(ctx, w, logs[u.p])
	})
}

// updateTogether tries one transaction for all updates. If that is rejected, each caller runs its
// own, so a locked key or an invalid entry affects no other.
func (d *DB) updateTogether(ctx context.Context, updates []*logUpdate) []error {
	partitions := make([]partition, len(updates))
	for i, u := range updates {
		partitions[i] = u.p
	}
	errs := make([]error, len(updates))
	err := d.attempt(ctx, time.Now().Add(d.timeout), func(ctx context.Context, w *writeSet) error {
		logs, err := d.loadLogs(ctx, partitions...)
		if err != nil {
			return err
		}
		w.shared = new(Batch)
		for i, u := range updates {
			errs[i] = u.apply(ctx, w, logs[u.p])
		}
		if err := w.flush(ctx); err != nil {
			return err
		}
		return w.shared.send(ctx, d.database, sharedViewTime)
	})
	if err == nil {
		return errs
	}
	if errors.Is(err, backends.ErrRefused) {
		err = errRunAlone
	}
	return slices.Repeat([]error{err}, len(updates))
}
