package projected

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
)

// saveTimeout is how long saving a checkpoint may take after the context of its projection has ended.
const saveTimeout = time.Second

// checkpointed is implemented by records that are a [backends.Log], whatever their type parameters.
type checkpointed interface {
	Mark(view string) (backends.Mark, bool)
}

// cursor tracks the checkpoint of one view in one log, during one projection.
//
// Its Mark is only ever replaced by one that the store has returned, from a read or from a successful update,
// and it fences the next update. So a projection that another has overtaken gets a conflict instead of moving
// the checkpoint back.
type cursor struct {
	backends.Mark

	// skipCauses says, by offset, why entries below the checkpoint are not in the view. It covers at least
	// the entries of the waiting call.
	skipCauses map[int64]error

	logLen      int64     // the length of the log that the projection was given
	began       time.Time // when the projection was given that log
	callEntries int       // how many entries belong to the waiting call; 0 in a sweeper's visit
	hadBacklog  bool      // The view was already behind before the commit of that call.
	saveFailed  bool      // The last save failed, so there is no point in trying to record a stall.

	// move is the store's Move for the key.
	move func(context.Context, backends.Mark, backends.Move) (backends.Mark, error)

	// stallsIgnored is set once the store has ignored Move.Stall. Such a store would mistake an update that
	// only records a stall for progress. All projections of the view share the flag.
	stallsIgnored *atomic.Bool
}

// inCall reports whether a call with entries in the log is waiting for the projection. It is false for a
// sweeper, for Resume, and for a call whose inputs were all rejected.
func (c *cursor) inCall() bool { return c.callEntries > 0 }

// withAge returns next with its Age set. The age of the backlog falls only if next reaches the end of the
// log as it was read, because only the entries beyond that are known to be recent.
func (c *cursor) withAge(next backends.Move) backends.Move {
	next.Age = backends.KeepAge
	if next.Shown >= c.logLen {
		next.Age = time.Since(c.began)
	}
	return next
}

// save writes a checkpoint update. If that fails after ctx has ended, it may try once more with a timeout
// of its own. The fence makes the second attempt safe.
func (c *cursor) save(ctx context.Context, next backends.Move) error {
	saved, err := c.move(ctx, c.Mark, c.withAge(next))
	if err != nil && c.needsExtraTime(ctx) {
		extraCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), saveTimeout)
		defer cancel()
		saved, err = c.move(extraCtx, c.Mark, c.withAge(next))
	}

	c.saveFailed = err != nil
	if err == nil {
		c.Mark = saved
	}
	return err
}

// needsExtraTime reports whether ctx has ended in a way that must not keep progress from being saved.
func (c *cursor) needsExtraTime(ctx context.Context) bool {
	// A slow view that always uses up its deadline would get the same entries forever.
	if deadlinePassed(ctx) {
		return true
	}
	// A clean shutdown cancels the visits, and must not cause their entries to be delivered again.
	return !c.inCall() && ctx.Err() != nil
}

// deadlinePassed reports whether ctx has a deadline that has passed.
func deadlinePassed(ctx context.Context) bool {
	deadline, ok := ctx.Deadline()
	return ok && !time.Now().Before(deadline)
}

// attempt runs deliver, and records its failure as the stall of the checkpoint. The results mean the same as
// those of a [projectLogFunc]. A panic is returned as err.
func (c *cursor) attempt(ctx context.Context, deliver func() (cause, err error)) (cause, err error) {
	start := c.Shown
	err = runRecovered(func() (err error) {
		cause, err = deliver()
		return err
	})

	failed := cmp.Or(err, cause)
	if failed == nil || c.saveFailed {
		return cause, err
	}
	// A lost race, the work limit and cancellation do not mean that the view is stalled.
	if failure.IsConflict(err) || errors.Is(failed, ErrBehind) || errors.Is(ctx.Err(), context.Canceled) {
		return cause, err
	}

	c.recordStall(ctx, cmp.Or(causeText(failed), "an error without a message"))
	sweepValuesOf(ctx).stalls.add(c.Mark)

	// A view that advanced until its time ran out is merely slow. ErrBehind keeps its key from backing off.
	advanced := c.Shown > start
	if err == nil && advanced && deadlinePassed(ctx) {
		cause = fmt.Errorf("%w: %w", ErrBehind, cause)
	}
	return cause, err
}

// recordStall stores in the checkpoint why the view has stopped. If the write fails, the next attempt
// repeats it.
func (c *cursor) recordStall(ctx context.Context, reason string) {
	if reason == c.Stall || c.stallsIgnored.Load() {
		return
	}
	// A call records only a repeated failure, and only if no stall is stored, so that an outage does not
	// add a write to every call.
	callMayRecord := c.hadBacklog && c.Stall == ""
	if c.inCall() && !callMayRecord {
		return
	}

	err := c.save(ctx, backends.Move{Shown: c.Shown, Stall: reason})
	if err == nil && c.Stall == "" {
		c.stallsIgnored.Store(true)
	}
}

// keyRegistrar is a store that can register a view for a single key. Its Behind covers the other keys.
type keyRegistrar[K comparable] interface {
	RegisterKey(ctx context.Context, key K, view string) error
}

// checkpointOf returns the checkpoint of view in log. If log has none, it registers the view and reads the
// checkpoint from the store.
func checkpointOf[K comparable, S any, ID comparable, T any](
	env backends.LogStore[K, S, ID, T], ctx context.Context, key K, log backends.Log[S, ID, T], view string,
) (backends.Mark, error) {
	if mark, ok := log.Mark(view); ok {
		return mark, nil
	}

	if store, ok := env.(keyRegistrar[K]); ok {
		if err := store.RegisterKey(ctx, key, view); err != nil {
			return backends.Mark{}, err
		}
		log, err := env.Read(ctx, key)
		if mark, ok := log.Mark(view); ok || err != nil {
			return mark, err
		}
		// RegisterKey had no effect on this key, so fall back to Register. A wrapper that maps keys or views
		// may have inherited RegisterKey from the store that it embeds.
	}

	if err := env.Register(ctx, view); err != nil {
		return backends.Mark{}, err
	}
	log, err := env.Read(ctx, key)
	mark, ok := log.Mark(view)
	if err == nil && !ok {
		err = fmt.Errorf("projected: the store has registered the view %q, but has no checkpoint for it%s",
			view, failure.Key(key, nil))
	}
	return mark, err
}
