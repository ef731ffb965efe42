package mongodb

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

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
	// catchUp means that the view runs after the commit.
	catchUp bool
	// shared lets other keys into the transaction. apply must then be quick, and write nothing if it
	// fails.
	shared bool
	// stateless promises that apply does not write the head without giving it a new state.
	stateless bool

	// cleanup means that apply expires or deletes the log. If it is shared, then only with other cleanups.
	cleanup bool
	// registry is that of the log's kind if apply needs logState.expiry, and otherwise nil.
	registry *ref
}

func (u *logUpdate) key() share.Key { return u.p.in(u.view) }

// update runs u. After an error, u.apply may still be running.
func (d *DB) update(ctx context.Context, u logUpdate) error {
	return d.keyConflicts.run(ctx, u.p, false, func() error { return d.runUpdate(ctx, u) })
}

func (d *DB) runUpdate(ctx context.Context, u logUpdate) error {
	s := d.shardOf(u.p)
	if u.shared {
		if err := s.groupOf(&u).Do(ctx, &u); !errors.Is(err, share.ErrAlone) {
			return rejected(ctx, err)
		}
	}
	alone := func() error {
		return d.transact(ctx, u.p, u.view, func(ctx context.Context, w *writeSet) error {
			logs, err := d.findLogs(ctx, !u.stateless, u.p)
			if err != nil {
				return err
			}
			return u.apply(ctx, w, logs[u.p])
		})
	}
	if u.catchUp {
		return rejected(ctx, s.backlog.Run(ctx, share.Backlog, d.timeout, alone))
	}
	return alone()
}

// sharedTries is how often a shared transaction runs before it is split, and partTries how often each part
// does. Most conflicts are with another shared transaction, and end with it.
const sharedTries, partTries = 8, 2

// sharedCall runs updates in one transaction, or in several if that is rolled back.
type sharedCall struct {
	*DB
	shard    *shard
	ends     time.Time
	tries    int
	timeouts int // Each has doubled the deadlines.
}

var (
	errOtherView     = errors.New("the update is for another view")
	errSharedTimeout = refused(fmt.Errorf("a shared transaction: %w", context.DeadlineExceeded))
)

// run splits updates that were rolled back: by view, and then in halves. The server does not say which key is
// locked or invalid, so only one that has failed by itself is set apart.
func (c sharedCall) run(ctx context.Context, updates []*logUpdate) []error {
	errs, inView, err := c.try(ctx, updates)
	if err == nil {
		return errs
	}
	first := updates[0].key()
	switch {
	case !errors.Is(err, backends.ErrRefused):
		return slices.Repeat([]error{err}, len(updates))
	case time.Now().After(c.ends): // Not err, which may be permanent and the fault of one key.
		return slices.Repeat([]error{errSharedTimeout}, len(updates))
	case len(updates) == 1:
		c.shard.alone.Suspect(first, 0)
		return []error{share.ErrAlone}
	}
	if c.tries = partTries; mongo.IsTimeout(err) {
		c.timeouts++
	}
	again := func(some []*logUpdate) []error { return c.run(ctx, some) }
	clear(errs)
	for i, u := range updates {
		if key := u.key(); inView && (key.Kind != first.Kind || key.View != first.View) {
			errs[i] = errOtherView
		}
	}
	switch {
	case slices.Contains(errs, errOtherView):
		return share.Retry(updates, share.Retry(updates, errs, nil, again), errOtherView, again)
	case inView && !updates[0].catchUp && (mongo.IsTimeout(err) || isTransient(err)):
		return slices.Repeat([]error{err}, len(updates)) // They commit without the view, and its catch-up finds the cause.
	}
	return share.Halves(updates, again)
}

// try runs one transaction, again after conflicts. inView means that the last failure was in the writes of views.
func (c sharedCall) try(ctx context.Context, updates []*logUpdate) (errs []error, inView bool, err error) {
	partitions, withState, catchUp := make([]partition, len(updates)), false, updates[0].catchUp
	for i, u := range updates {
		partitions[i], withState = u.p, withState || !u.stateless
	}
	errs = make([]error, len(updates))
	limit, viewLimit := sharedTime<<c.timeouts, c.viewTimeout
	if catchUp {
		viewLimit = min(viewLimit<<c.timeouts, c.catchUpTime())
	}
	if updates[0].view != "" {
		limit += 2 * viewLimit
	}
	var logsFailed, viewsFailed bool
	body := func(ctx context.Context, w *writeSet) error {
		logs, err := c.findLogs(ctx, withState, partitions...)
		if err != nil {
			return err
		}
		if err := c.loadForExpiry(ctx, updates, logs); err != nil {
			return err
		}
		w.shared = new(Batch)
		for i, u := range updates {
			if u.cleanup {
				errs[i] = applyCleanup(ctx, w, u, logs[u.p])
			} else {
				errs[i] = u.apply(ctx, w, logs[u.p])
			}
		}
		if !catchUp { // That locks the heads last, so commits do not wait for its view.
			if err := w.flush(ctx); err != nil {
				logsFailed = true
				return err
			}
		}
		err = w.shared.send(ctx, c.database, viewLimit)
		inView, viewsFailed = err != nil, viewsFailed || err != nil
		if inView && !mongo.IsTimeout(err) {
			return refused(viewCause(err))
		}
		return err
	}
	attempt := func(work context.Context) error {
		work, cancel := context.WithTimeout(work, limit)
		defer cancel()
		c.count(len(updates))
		inView = false
		err := c.attempt(ctx, work, body)
		if mongo.IsTimeout(err) && errors.Is(err, backends.ErrRefused) {
			return errSharedTimeout // The driver's error may be transient, and would be retried.
		}
		return err
	}
	err = c.retry(ctx, c.tries, time.Until(c.ends), func(work context.Context) error {
		run := func() error {
			return c.shard.conflicts.run(work, logsFailed && !c.shard.conflicts.futile(), func() error { return attempt(work) })
		}
		if updates[0].view == "" {
			return run()
		}
		return c.viewConflicts.run(work, viewsFailed && !c.viewConflicts.futile(), run)
	})
	for i := 0; err == nil && i < len(updates); i++ {
		c.shard.alone.Clear(updates[i].key())
	}
	return errs, inView, err
}
