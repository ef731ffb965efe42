package kit

import (
	"context"
	"time"
)

const (
	// maxHoldUps is the number of points at which an older projection is held up, one after the other.
	maxHoldUps = 24
	// lateStarts is the number of moments during a newer projection at which older ones start, one after the other.
	lateStarts = 16
)

// overtakenProjections finds a checkpoint or a view that is compared in one request and written in the next. With a marker,
// [OneLands] finds that, but here any number of projections may succeed.
//
// The simulation cannot find it, because a projection is one operation to it. So an older projection is held up each time
// that it consults its context, and a newer one overtakes it. That fails on a store that ignores its context or is slow, so
// they also race.
func (c crowd) overtakenProjections() *Violation {
	if v := c.holdUpProjections(); v != nil {
		return v
	}
	return c.raceProjections()
}

func (c crowd) holdUpProjections() *Violation {
	for calls := range maxHoldUps {
		held := false
		v := c.onNewKey().overlapProjections(func(older func(context.Context), newer func()) {
			held = c.holdUp(calls, older, newer)
		})
		if v != nil || !held {
			return v
		}
	}
	return nil
}

// raceProjections starts older projections ever later during a newer one. If all requests take equally long, only a projection
// that starts later can compare before the newer one writes, and write after it.
func (c crowd) raceProjections() *Violation {
	const olderOnes = 3
	var duration time.Duration // The longest of a newer projection.

	for round := range lateStarts {
		delay := duration * time.Duration(round) / lateStarts
		v := c.onNewKey().overlapProjections(func(older func(context.Context), newer func()) {
			together(1+olderOnes, func(i int) {
				if i > 0 {
					time.Sleep(delay)
					older(c.ctx)
					return
				}

				began := time.Now()
				newer()
				duration = max(duration, time.Since(began))
			})
		})
		if v != nil {
			return v
		}
	}
	return nil
}

func (c crowd) onNewKey() crowd {
	c.key = c.store.NewKey()
	return c
}

// overlapProjections makes two commits, and has overlap project both records at once. Either may be refused. But if the newer
// has succeeded, the older must not undo that. Other parts of the test check errors.
func (c crowd) overlapProjections(overlap func(older func(context.Context), newer func())) *Violation {
	var records [2]any
	for n := range records {
		if _, err := c.store.Call(onlyCommit, never, c.ctx, c.key, []int{n}); err != nil {
			return broke(Accepted, "a commit failed: %v", err)
		}
		record, err := c.store.Read(c.ctx, c.key)
		if err != nil {
			return broke(Accepted, "a read failed: %v", err)
		}
		if !c.store.Pending(record) {
			return c.complete(n + 1) // No row is waiting.
		}
		records[n] = record
	}

	newerSucceeded := false
	overlap(c.lastWriteOf(records[0]), func() {
		left, err := c.store.Project(Direct, c.ctx, c.key, records[1])
		newerSucceeded = err == nil && len(left) == 0
	})

	if newerSucceeded {
		if v := c.checkNotUndone(records[1]); v != nil {
			return v
		}
	}
	return c.complete(len(records))
}

// lastWriteOf returns the part of the projection of record that moves the checkpoint. It puts the rows at once, so that
// their requests do not use up maxHoldUps.
func (c crowd) lastWriteOf(record any) func(context.Context) {
	if c.store.Rows == nil {
		return func(ctx context.Context) { c.store.Project(Direct, ctx, c.key, record) }
	}

	want := c.store.Want(record)
	if len(want) > 0 && c.store.putOp(c.key, record, want).Run(c.ctx) != nil {
		return func(context.Context) {} // A pipeline does not clear then.
	}
	return func(ctx context.Context) { c.store.Rows.Clear(ctx, c.key, record) }
}

// checkNotUndone checks the store after a projection of its latest record has succeeded.
func (c crowd) checkNotUndone(latest any) *Violation {
	const scene = "the projection of the latest record succeeded while that of an older one was running"

	s := &session{store: c.store, key: c.key}
	s.look(c.ctx)
	switch {
	case s.broken != nil:
		return s.broken
	case !contains(s.state.View, c.store.Want(latest)):
		return broke(KeepsNewer, "%s, and after both the view is %q and the log %q", scene, s.state.View, s.state.Log)
	case s.state.Pending:
		return broke(Forwards, "%s, and after both the record is pending", scene)
	}
	return nil
}
