package postgres

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/stable/hint"
	"github.com/goferry/goferry/internal/stable/share"
)

type viewName struct{ kind, view string }

// inSlot runs call with one of the Config.MaxViewConns connections, so that the pool has others for commits
// and reads, including the reads of view functions.
func (d *DB) inSlot(ctx context.Context, class share.Class, wait time.Duration, call func() error) error {
	err := d.slots.Run(ctx, class, wait, call)
	if errors.Is(err, share.ErrBusy) {
		return &notSentError{fmt.Errorf("Config.MaxViewConns: %w", err)}
	}
	return err
}

// viewLimits returns how long the transaction of a view may wait for a slot, and how long its statements
// may take together. A commit leaves the caller time to commit without the view.
func (d *DB) viewLimits(ctx context.Context, class share.Class) (wait, run time.Duration) {
	wait, run = d.config.LockTimeout, d.config.ViewTimeout
	if class != share.Current {
		wait, run = max(wait, d.config.Timeout), hint.CatchUpFactor*run
	}
	return timeShare(ctx, 4, wait), timeShare(ctx, 2, run+d.config.LockTimeout)
}

// withView is alone for a transaction that runs a view function, in a commit (share.Current) or after it
// (share.Backlog). A timeout sets the key apart, and a success ends that.
func (e engine) withView(ctx context.Context, r row, view string, class share.Class, f func(*pgx.Conn) error) error {
	key := r.in(view)
	wait, _ := e.viewLimits(ctx, class)
	if e.slots.Suspects(key) {
		class = share.Apart
	}
	err := e.whenFree(ctx, r, class == share.Apart || e.locks.wary(), min(wait, e.config.LockTimeout), func() error {
		return e.inSlot(ctx, class, wait, func() error { return e.alone(ctx, f) })
	})
	switch {
	case err == nil:
		e.slots.Clear(key)
	case isLockTimeout(err):
		e.locks.alarm()
		fallthrough
	case errors.Is(err, context.DeadlineExceeded) && errors.Is(err, backends.ErrRefused) && !isUnsent(err) && ctx.Err() == nil:
		e.slots.Suspect(key, 0)
	}
	return classed(ctx, err)
}

// timeShare returns one of so many parts of the time that ctx has left, and at most limit.
func timeShare(ctx context.Context, parts int, limit time.Duration) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return min(limit, time.Until(deadline)/time.Duration(parts))
	}
	return limit
}
