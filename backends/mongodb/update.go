package mongodb

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/store/share"
)

// logFunc changes one log in a transaction. It updates l, which is the log as the transaction sees it, and adds the
// matching writes to w. It runs again, with a new l, if the transaction is retried.
type logFunc func(ctx context.Context, w *writeSet, l *logState) error

// logUpdate is a change to one log.
type logUpdate struct {
	p     partition
	apply logFunc

	// view is the transactional view that apply may run, or "".
	view string
	// catchUp means that the view runs for entries that are already committed, and not inside their commit.
	catchUp bool
	// shared lets other keys into the transaction. apply must then be quick, and write nothing if it
	// fails, because the transaction is still committed for the others.
	shared bool
	// stateless means that the log's state need not be read. apply must then not write the head without giving
	// it a new state.
	stateless bool

	// cleanup means that apply expires or deletes the log. If it is shared, then only with other cleanups.
	cleanup bool
	// registry is that of the log's kind if apply needs logState.expiry, and otherwise nil.
	registry *ref
}

// key returns the key under which a shard's gate sets u apart.
func (u *logUpdate) key() share.Key { return u.p.gateKey(u.view) }

// update runs u, and returns a classified error. After an error, u.apply may still be running, so the caller must not
// read what that sets.
func (d *DB) update(ctx context.Context, u logUpdate) error {
	return d.keyConflicts.run(ctx, u.p, false, func() error { return d.runUpdate(ctx, u) })
}

// runUpdate tries u in a shared transaction, if u allows that. It falls back to a transaction of its own if the key is
// set apart, or fails in the shared one.
func (d *DB) runUpdate(ctx context.Context, u logUpdate) error {
	s := d.shardOf(u.p)
	if u.shared {
		err := s.groupOf(&u).Do(ctx, &u)
		if !errors.Is(err, share.ErrAlone) {
			return classify(ctx, err)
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
		return classify(ctx, s.backlogGate.Run(ctx, share.Backlog, d.timeout, alone))
	}
	return alone()
}

const (
	// sharedTries is how often a shared transaction runs before it is split. Most conflicts are with another shared
	// transaction, and end with it.
	sharedTries = 8
	// splitTries is how often each part runs after a split.
	splitTries = 2
)

// sharedCall runs a batch of updates in one transaction, or in several if that is rolled back. It is passed by value, so
// each part of a split batch has its own tries and timeouts.
type sharedCall struct {
	*DB
	shard    *shard
	deadline time.Time // For the whole batch, including all its parts.
	tries    int       // How often a transaction may run before it is split.
	timeouts int       // How many timeouts have led to this part. Each doubles the time limit of a transaction.
}

var (
	// errOtherView marks the updates that run splits off. It never reaches a caller.
	errOtherView = errors.New("the update is for another view")

	errSharedTimeout = refused(fmt.Errorf("a shared transaction: %w", context.DeadlineExceeded))
)

// run returns one error per update. If their transaction is rolled back, it splits them: by view if the writes of a view
// have failed, and otherwise in halves. The server does not say which key is locked or invalid, so only a key that has
// failed by itself is set apart.
func (c sharedCall) run(ctx context.Context, updates []*logUpdate) []error {
	errs, failedInView, err := c.try(ctx, updates)
	if err == nil {
		return errs
	}

	first := updates[0].key()
	switch {
	case !errors.Is(err, backends.ErrRefused):
		// The transaction may have committed, so it must not run again.
		return slices.Repeat([]error{err}, len(updates))
	case time.Now().After(c.deadline):
		// Do not return err, which may be permanent and the fault of only one key.
		return slices.Repeat([]error{errSharedTimeout}, len(updates))
	case len(updates) == 1:
		c.shard.gate.Suspect(first, 0)
		return []error{share.ErrAlone}
	}

	c.tries = splitTries
	if mongo.IsTimeout(err) {
		c.timeouts++
	}
	again := func(some []*logUpdate) []error { return c.run(ctx, some) }

	// If the writes of a view have failed, separate the updates of the first view from the others.
	clear(errs)
	for i, u := range updates {
		key := u.key()
		if failedInView && (key.Kind != first.Kind || key.View != first.View) {
			errs[i] = errOtherView
		}
	}

	switch {
	case slices.Contains(errs, errOtherView):
		errs = share.Retry(updates, errs, nil, again)
		return share.Retry(updates, errs, errOtherView, again)
	case failedInView && !updates[0].catchUp && (mongo.IsTimeout(err) || isTransient(err)):
		// Splitting would keep the commits waiting. Their callers commit without the view instead, and the view's
		// catch-up finds the key that is at fault.
		return slices.Repeat([]error{err}, len(updates))
	}
	return share.Halves(updates, again)
}

// try runs updates in one transaction, and retries it after conflicts. If it commits, err is nil and errs has the result
// of each update. Otherwise failedInView reports whether the last attempt failed in the writes of views.
//
// The updates come from one group, so either all or none of them have a view, and the same holds for catchUp.
func (c sharedCall) try(ctx context.Context, updates []*logUpdate) (errs []error, failedInView bool, err error) {
	catchUp := updates[0].catchUp
	partitions := make([]partition, len(updates))
	withState := false
	for i, u := range updates {
		partitions[i] = u.p
		withState = withState || !u.stateless
	}
	errs = make([]error, len(updates))

	// limit bounds one attempt, and viewLimit the writes of views in it. Those get at most half of the time that
	// remains (see Batch.send), so limit includes viewLimit twice.
	limit := sharedTimeout << c.timeouts
	viewLimit := c.viewTimeout
	if catchUp {
		viewLimit = min(viewLimit<<c.timeouts, c.catchUpTimeout())
	}
	if updates[0].view != "" {
		limit += 2 * viewLimit
	}

	// These record where earlier attempts have failed. The next attempt then runs exclusively in the matching arbiter.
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

		// A commit writes the logs before the views. A catch-up leaves them to the end of the transaction, so that it
		// does not keep the heads locked while it waits for its view.
		if !catchUp {
			if err := w.flush(ctx); err != nil {
				logsFailed = true
				return err
			}
		}

		err = w.shared.send(ctx, c.database, viewLimit)
		failedInView = err != nil
		viewsFailed = viewsFailed || failedInView
		if failedInView && !mongo.IsTimeout(err) {
			return refused(viewCause(err))
		}
		return err
	}

	attempt := func(work context.Context) error {
		work, cancel := context.WithTimeout(work, limit)
		defer cancel()

		c.countTransaction(len(updates))
		failedInView = false
		err := c.attempt(ctx, work, body)
		if mongo.IsTimeout(err) && errors.Is(err, backends.ErrRefused) {
			return errSharedTimeout // The driver's error may be transient, and would be retried.
		}
		return err
	}

	err = c.retry(ctx, c.tries, time.Until(c.deadline), func(work context.Context) error {
		run := func() error {
			exclusive := logsFailed && !c.shard.conflicts.lostRecently()
			return c.shard.conflicts.run(work, exclusive, func() error { return attempt(work) })
		}
		if updates[0].view == "" {
			return run()
		}

		exclusive := viewsFailed && !c.viewConflicts.lostRecently()
		return c.viewConflicts.run(work, exclusive, run)
	})

	if err == nil {
		for _, u := range updates {
			c.shard.gate.Clear(u.key())
		}
	}
	return errs, failedInView, err
}
