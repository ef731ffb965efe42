// Package copying copies records and logs between databases, which may be of different types.
//
// It compares each key, writes only the difference and compares again. An interrupted copy therefore
// resumes, and a repeated one is incremental. Values are copied as bytes, without decoding.
//
// # Consistency
//
// The target never considers a view more up to date than the source does (law FaithfulCopies).
//
// # Memory
//
// For each key in flight it holds one record with its view, or one page of log entries.
package copying

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/schedule"
)

var (
	// ErrForeign is the reason why a key of the target is in nobody's way to be overwritten.
	ErrForeign = errors.New("the source does not have it")
	// ErrNoLogs says that the target is of a sort that keeps none.
	ErrNoLogs = errors.New("the target keeps no logs")
	// ErrChanging says that a key was written to whenever it had been copied.
	ErrChanging = errors.New("the source changed during the copy")
	// ErrOther says that the target has a log that does not begin as that of the source.
	ErrOther = failure.New("the log in the target has different entries")
	// ErrAhead says that a checkpoint would have to move back, as when the source has rebuilt a view.
	ErrAhead = failure.New("a checkpoint of the target is ahead of the source")
)

// Copy copies the records and logs of one kind.
type Copy struct {
	From, To durable.Copier
	// Delete removes from the target the keys and views that the source does not have, and
	// replaces logs that have diverged from the source.
	Delete bool
	// Quick does not compare the entries that the target has already, but for the last of them.
	Quick bool
	// Remade are views of logs whose checkpoints are reset instead of copied, for a backfill.
	Remade []string

	// Grow is called when so many more steps are ahead, and Step when one is done. Differs is
	// called for a key that is not the same in the end. Several goroutines call them.
	Grow    func(steps int64)
	Step    func()
	Differs func(key string, why error)
	// Trimmed is called, also concurrently, for each log with trimmed entries that a view to be
	// backfilled in the target will never receive.
	Trimmed func(view string, entries int64)

	_ struct{}
}

// sort is how records are copied, or logs.
type sort struct {
	from, to        lister // to is nil if the target keeps no logs.
	prepare, finish func(context.Context) error
	// held reports whether the source has a key, and remove takes it from the target.
	held   func(ctx context.Context, key string) (bool, error)
	remove func(ctx context.Context, key string) error
	// version and continued serve [Guarded]. version describes a key of the target, and continued reports whether the
	// target has added to the source's history of it.
	version   func(ctx context.Context, key string) (string, error)
	continued func(ctx context.Context, key string) (bool, error)
	// copier returns a function that compares a key on both sides and writes what differs. It
	// reports whether there was nothing to write.
	copier func(key string) func(context.Context) (same bool, err error)
}

// lister lists a page of keys, as [durable.Engine] does.
type lister = func(ctx context.Context, from string) (keys []string, next string, err error)

func (c *Copy) sorts() []sort {
	sorts := []sort{{
		from: func(ctx context.Context, from string) ([]string, string, error) {
			return c.From.List(ctx, durable.AllKeys, from)
		},
		to: func(ctx context.Context, from string) ([]string, string, error) {
			return c.To.List(ctx, durable.AllKeys, from)
		},
		prepare: func(context.Context) error { return nil },
		finish:  func(context.Context) error { return nil },
		held:    c.hasRecord,
		remove:  c.removeRecord,
		copier:  c.record,

		version:   c.recordVersion,
		continued: c.hasLaterRows,
	}}
	from, ok := c.From.(durable.LogCopier)
	if !ok && !c.Delete {
		return sorts
	}
	if !ok {
		from = noLogs{}
	}
	to, _ := c.To.(durable.LogCopier)
	return append(sorts, (&logs{Copy: c, from: from, to: to}).sort())
}

// Check counts the steps ahead, and refuses a target that cannot keep what the source has. Unless
// keys are to be deleted it also refuses one that has others than the source, because that is no
// copy of it. Check writes nothing.
func (c *Copy) Check(ctx context.Context) error {
	for _, s := range c.sorts() {
		err := each(ctx, s.from, func(context.Context, string) error {
			if s.to == nil {
				return ErrNoLogs
			}
			c.Grow(1)
			return nil
		})
		if err != nil {
			return err
		}
	}
	if c.Delete {
		return nil
	}
	return c.foreign(ctx, func(_ context.Context, _ sort, key string) error {
		return fmt.Errorf("%s: %w", failure.Quote(key), ErrForeign)
	})
}

// foreign calls do for the keys of the target that the source does not have.
func (c *Copy) foreign(ctx context.Context, do func(ctx context.Context, s sort, key string) error) error {
	return eachOfTarget(ctx, c.sorts(), func(ctx context.Context, s sort, key string) error {
		held, err := s.held(ctx, key)
		if err != nil || held {
			return err
		}
		return do(ctx, s, key)
	})
}

// eachOfTarget calls do for the keys that the target has of these sorts.
func eachOfTarget(ctx context.Context, sorts []sort, do func(ctx context.Context, s sort, key string) error) error {
	for _, s := range sorts {
		if s.to == nil {
			continue
		}
		if err := each(ctx, s.to, func(ctx context.Context, key string) error { return do(ctx, s, key) }); err != nil {
			return err
		}
	}
	return nil
}

// Run copies. It returns an error if it could not go on, also to the end of patience with a store
// that is away. Then call it again: it goes on where it was.
func (c *Copy) Run(ctx context.Context) error {
	if c.Delete {
		if err := c.foreign(ctx, func(ctx context.Context, s sort, key string) error { return s.remove(ctx, key) }); err != nil {
			return err
		}
	}
	for _, s := range c.sorts() {
		if s.to == nil {
			continue
		}
		if err := s.prepare(ctx); err != nil {
			return err
		}
		err := each(ctx, s.from, func(ctx context.Context, key string) error {
			defer c.Step()
			return c.one(ctx, key, s.copier(key))
		})
		if err == nil {
			err = s.finish(ctx)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// patience is for stores that are away for a while: a long copy should not end with each of them.
var patience = schedule.Exponential(50 * time.Millisecond).Capped(5 * time.Second).Jittered().UpTo(time.Minute)

// one copies a key until both sides are the same. It gives up one that is written to all the time,
// or that the target will never take.
func (c *Copy) one(ctx context.Context, key string, attempt func(context.Context) (same bool, err error)) error {
	for range 5 {
		same, err := schedule.Retry(ctx, patience, attempt)
		switch {
		case errors.Is(err, ErrOther), errors.Is(err, ErrAhead), errors.Is(err, backends.ErrTooLarge), errors.Is(err, backends.ErrInvalid):
			c.Differs(key, err)
			return nil
		case err != nil:
			return fmt.Errorf("%s: %w", failure.Quote(key), err)
		case same:
			return nil
		}
	}
	c.Differs(key, ErrChanging)
	return nil
}

// atOnce is how many keys are looked at at once, so that a store can write them together.
const atOnce = 32

// each calls do for all keys that are listed.
func each(ctx context.Context, list lister, do func(ctx context.Context, key string) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(atOnce)
	var listing error
	for from, first := "", true; (first || from != "") && listing == nil; first = false {
		var keys []string
		keys, from, listing = list(ctx, from)
		for _, key := range keys {
			group.Go(func() error { return do(ctx, key) })
		}
	}
	return cmp.Or(group.Wait(), listing) // A call that fails ends the context of the listing.
}
