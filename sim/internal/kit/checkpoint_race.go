package kit

import (
	"context"
	"time"
)

const (
	// maxHoldUps is the number of points at which an older projection is held up, one after the other.
	maxHoldUps = 24
	// maxVainHoldUps is how often a newer projection may fail to overtake it before the other points are skipped. That
	// happens if the older one holds a lock or the store is slow, and each time costs the whole wait.
	maxVainHoldUps = 3
	// lateStarts is the number of moments during a newer projection at which older ones start, one after the other.
	lateStarts = 16
)

// overlap runs the projection of an older record and that of a newer one at once.
type overlap func(older func(context.Context), newer func())

// overtakenProjections finds a checkpoint or a view that is compared in one request and written in the next. [OneLands]
// finds that only if the view is written together with a marker.
//
// The simulation cannot find it, because a projection is one operation to it. So an older projection is held up each time
// that it consults its context, and a newer one overtakes it. That fails on a store that ignores its context or is slow, so
// they also race.
func (c crowd) overtakenProjections() *Violation {
	if v := c.heldUpProjections(); v != nil {
		return v
	}
	return c.raceProjections()
}

// heldUpProjections plays each scene in which an older projection is held up.
func (c crowd) heldUpProjections() *Violation {
	c.store = c.store.lookingUp(2)

	vainHoldUps := maxVainHoldUps
	if c.store.Checkpointed {
		vainHoldUps = maxHoldUps // Its user has declared the kind of store that can have this mistake.
	}
	if v := c.holdUpProjections(crowd.overlapProjections, vainHoldUps); v != nil {
		return v
	}

	if c.store.Rows != nil {
		return nil
	}
	return c.holdUpProjections(crowd.overlapCall, maxVainHoldUps)
}

// holdUpProjections plays a scene on new keys, and holds up its older projection at a later point each time.
func (c crowd) holdUpProjections(scene func(crowd, overlap) *Violation, vainHoldUps int) *Violation {
	for calls := range maxHoldUps {
		var held, gaveUp bool
		v := scene(c.onNewKey(), func(older func(context.Context), newer func()) {
			held, gaveUp = c.holdUp(calls, older, newer)
		})

		if gaveUp {
			vainHoldUps--
		}
		if v != nil || !held || vainHoldUps == 0 || c.holdUps.timeIsUp() {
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

func (c crowd) onNewKey() crowd { return c.on(c.store.NewKey()) }

func (c crowd) on(key any) crowd {
	c.key = key
	return c
}

// overlapProjections makes two commits, and has run project both records at once. Either may be refused. But if the newer
// has succeeded, the older must not undo that. Other parts of the test check errors.
func (c crowd) overlapProjections(run overlap) *Violation {
	var records [2]any
	for n := range records {
		record, v := c.commitAndRead(n)
		if v != nil {
			return v
		}
		if !c.store.Pending(record) {
			return c.completeOverlap(n + 1) // No row is waiting.
		}
		records[n] = record
	}

	newerSucceeded := false
	run(c.lastWriteOf(records[0]), func() {
		left, err := c.store.Project(Direct, c.ctx, c.key, records[1])
		newerSucceeded = err == nil && len(left) == 0
	})

	if newerSucceeded {
		if v := c.checkNotUndone(c.store.Want(records[1])); v != nil {
			return v
		}
	}
	return c.completeOverlap(len(records))
}

// overlapCall is overlapProjections with the second commit made during the older projection. That finds a projection which
// checks that its record is the latest, and then writes the view without a condition.
func (c crowd) overlapCall(run overlap) *Violation {
	record, v := c.commitAndRead(0)
	if v != nil {
		return v
	}
	if !c.store.Pending(record) {
		return c.completeOverlap(1) // No row is waiting.
	}

	var answers []Answer
	var err error
	run(c.lastWriteOf(record), func() { answers, err = c.store.Call(Direct, never, c.ctx, c.key, []int{1}) })

	if err != nil { // The older projection may have changed the fence, or may have held a lock.
		c.store.Resume(Direct, never, c.ctx, c.key) // Only keeps later listings short.
		return nil
	}
	if answers[0].Projected {
		if v := c.checkNotUndone([]any{c.store.ID(c.key, 1)}); v != nil {
			return v
		}
	}
	return c.completeOverlap(2)
}

// commitAndRead commits the n-th input without projecting it, and returns the record.
func (c crowd) commitAndRead(n int) (any, *Violation) {
	if _, err := c.store.Call(onlyCommit, never, c.ctx, c.key, []int{n}); err != nil {
		return nil, broke(Accepted, "a commit failed: %v", err)
	}

	record, err := c.store.Read(c.ctx, c.key)
	if err != nil {
		return nil, broke(Accepted, "a read failed: %v", err)
	}
	return record, nil
}

// completeOverlap checks the key at the end of a scene. With a marker it does not list the pending keys, because a listing
// may take long or lag, and there are dozens of scenes.
func (c crowd) completeOverlap(entries int) *Violation {
	if !c.store.Checkpointed || c.holdUps.repeats() {
		return c.completeAfter((*session).resume, entries)
	}

	return c.completeAfter(func(s *session, ctx context.Context) {
		s.resume(ctx)

		began := time.Now()
		s.checkIndex(ctx)
		c.holdUps.listing += time.Since(began)
	}, entries)
}

// lastWriteOf returns the part of the projection of record that could undo a newer one. It puts the rows at once, so that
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

// checkNotUndone checks the store after a projection of its latest record has succeeded for these entries.
func (c crowd) checkNotUndone(projected []any) *Violation {
	const scene = "the projection of the latest record succeeded while that of an older one was running"

	s := &session{store: c.store, key: c.key}
	s.look(c.ctx)
	switch {
	case s.broken != nil:
		return s.broken
	case !contains(s.state.View, projected):
		return broke(KeepsNewer, "%s, and after both the view is %q and the log %q", scene, s.state.View, s.state.Log)
	case s.state.Pending && c.store.Checkpointed: // A marker that is set without need only costs a projection.
		return broke(Forwards, "%s, and after both the record is pending", scene)
	}
	return nil
}
