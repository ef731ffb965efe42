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
// The embedded Mark is the checkpoint. It is only ever replaced by one that the store has returned, from a read or
// from a successful update, and the next update is a compare-and-swap against it. So a projection that another has
// overtaken gets a conflict instead of moving the checkpoint back.
//
// In the fields, "the call" is the [Provided.Call] that waits for the projection, if there is one. A stall is the
// reason, stored in the checkpoint, why the view cannot advance: see [backends.Mark].
type cursor struct {
	backends.Mark

	// skipCauses has, by offset, the errors for which the view has skipped entries below the checkpoint. It may be
	// incomplete, but covers the skipped entries that belong to the waiting call.
	skipCauses map[int64]error

	logLen      int64     // the length of the log that the projection was given
	began       time.Time // when the projection was given that log
	callEntries int       // how many entries belong to the waiting call; 0 in a sweeper's visit
	hadBacklog  bool      // The view was already behind before the commit of that call.
	saveFailed  bool      // The last save failed, so there is no point in trying to record a stall.

	// move calls the store's Move, which updates the checkpoint, for the key of the log.
	move func(context.Context, backends.Mark, backends.Move) (backends.Mark, error)

	// stallsIgnored is set once the store has ignored Move.Stall, the reason why a view cannot advance. No stall is
	// written after that, because such a store would mistake an update that only records one for progress. All
	// projections of the view share the flag.
	stallsIgnored *atomic.Bool
}

// inCall reports whether a [Provided.Call] that has entries in the log is waiting for the projection. It is false for
// a sweeper, for Resume, and for a Call whose inputs were all rejected.
func (c *cursor) inCall() bool { return c.callEntries > 0 }

// withAge returns the checkpoint update next with its Age set, which tells the store how long the remaining backlog
// can have waited. If the update reaches the end of the log as it was read, any remaining entries were committed
// after that read, so the age is the time since c.began. Otherwise the age of the remaining entries is unknown, and
// the stored age is kept.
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

// needsExtraTime reports whether ctx has ended, and the checkpoint should be saved nevertheless.
func (c *cursor) needsExtraTime(ctx context.Context) bool {
	// Without extra time, a slow view that always uses up its deadline would never save its checkpoint, and would get
	// the same entries forever.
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

// attempt runs the function deliver. If that fails, attempt records the reason in the checkpoint: see recordStall.
// The results mean the same as those of a [projectLogFunc]. A panic is returned as err.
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
	// A conflict with another projection, the limit on the work of one projection (ErrBehind) and cancellation do not
	// mean that the view is stalled.
	if failure.IsConflict(err) || errors.Is(failed, ErrBehind) || errors.Is(ctx.Err(), context.Canceled) {
		return cause, err
	}

	c.recordStall(ctx, cmp.Or(causeText(failed), "an error without a message"))
	sweepValuesOf(ctx).stalls.add(c.Mark)

	// A view that advanced until its time ran out is merely slow. With ErrBehind, the sweeper does not put the key in
	// backoff.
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
	// During an outage of the view, recording the failure must not add a write to every Provided.Call. So a Call
	// records it only if no stall is stored yet, and if the failure is a repeated one: the view was already behind
	// before the Call's commit.
	callMayRecord := c.hadBacklog && c.Stall == ""
	if c.inCall() && !callMayRecord {
		return
	}

	err := c.save(ctx, backends.Move{Shown: c.Shown, Stall: reason})
	if err == nil && c.Stall == "" {
		c.stallsIgnored.Store(true)
	}
}

// keyRegistrar is a store that can register a view for a single key. The store registers the view for the other keys
// later, when its Behind method lists the pending keys.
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
		// RegisterKey had no effect on this key, so fall back to Register. This can happen if env wraps a store and
		// renames keys or views: it may inherit RegisterKey, without the renaming, from the store that it embeds.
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
