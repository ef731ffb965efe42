package postgres

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/stable/share"
)

// slowView is how long the transaction of a view may take before it yields to those of other keys.
const slowView = 200 * time.Millisecond

type viewName struct{ kind, view string }

// withView is alone for a transaction that runs a view function. Those get only Config.MaxViewConns
// connections, so that the pool has others for commits and reads, including the reads of those
// functions. It waits at most for wait, and leaves the caller most of its deadline. f may run again.
func (e engine) withView(ctx context.Context, r row, view string, wait time.Duration, f func(context.Context, *pgx.Conn) error) error {
	wait = timeShare(ctx, 4, wait)
	if e.locks.wary() || e.slots.Suspects(r.in(view)) {
		err := poll(ctx, min(wait, e.config.LockTimeout), func() (bool, error) {
			err := e.locks.polls.Do(ctx, r)
			return isBlocked(err), err
		})
		if err != nil {
			return classed(ctx, err)
		}
	}
	err := e.slots.Do(ctx, r.in(view), wait, func(slot context.Context) error {
		return e.alone(ctx, func(conn *pgx.Conn) error {
			err := f(slot, conn)
			if err != nil && !errors.Is(err, errEndedTx) && errors.Is(context.Cause(slot), share.ErrPreempted) {
				e.locks.alarm() // It may have been waiting for its row.
				return &backends.Error{Class: backends.ErrRefused, Err: share.ErrPreempted}
			}
			return err
		})
	})
	if errors.Is(err, share.ErrBusy) {
		err = &notSentError{fmt.Errorf("Config.MaxViewConns: %w", err)}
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
