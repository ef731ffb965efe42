package retention

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/base/fair"
	"github.com/goferry/goferry/internal/base/pace"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/store/bundled"
)

const (
	// A pass runs Worker.Rate/ratePerVisit visits at once, but at least minVisits and at most maxVisits. A visit makes
	// one store call at a time, so a high rate needs many visits. At a low rate, running only a few leaves the database's
	// connections to commands.
	ratePerVisit = 2500
	minVisits    = 4
	maxVisits    = 32

	// The visits of short logs have further slots if their calls share round trips: see newSlots.
	maxSharedVisits = 128

	// A visit that hangs for at least minSlowAfter stops counting towards the limit on concurrent visits. At most
	// maxSlowVisits are exempt in this way at a time.
	minSlowAfter  = time.Second
	maxSlowVisits = 64

	// maxOvertaking is how many later visits can start while one hangs, before the pass waits for that one.
	maxOvertaking = 10_000
)

// milestone is a position that a pass reaches when a visit has ended, or when a page of keys begins.
type milestone struct {
	position
	visitEnded chan error // nil at the start of a page
}

// slots limits the concurrent visits of a pass.
type slots struct {
	long *fair.Pool // for all visits that do not use short

	memory budget

	// These are nil unless the engine groups the calls for short logs.
	short   *fair.Pool
	commits *fair.Pool // see visit.callToCommit
}

// newSlots returns the slots for a pass.
//
// The visits of short logs get one slot for each call that the rate allows in a burst. More would only make each visit
// slower, and a program that runs briefly might finish none.
func (w *Worker) newSlots() slots {
	poolOf := func(limit int) *fair.Pool { return fair.NewPool(max(limit, minVisits), maxSlowVisits, minSlowAfter) }

	s := slots{long: poolOf(min(w.Rate/ratePerVisit, maxVisits)), memory: newBudget()}
	if w.Shared {
		callsPerBurst := w.rate() / callCost / int(time.Second/pace.BurstInterval)
		s.short = poolOf(min(callsPerBurst, maxSharedVisits))
		s.commits = poolOf(minVisits)
	}
	return s
}

// dueKey is a key that needs a visit.
type dueKey struct {
	name string
	// lastTime is the time of its last entry, if the listing has that.
	lastTime int64
	// short means that its log is short, and that even the last entry has expired. A key that is in use does not count,
	// because its commits would wait for a transaction that locks many other keys too.
	short bool
	// size is what the visit of a short log counts against the budget, in bytes.
	size int64
}

// runPass advances the horizons (see [horizon]), and then visits the keys that need a visit, from the position of p on.
// It returns when all its visits have ended. Their failures are recorded in the progress, and are not returned.
func (w *Worker) runPass(ctx context.Context, c clock, p progress) error {
	w.advanceHorizons(ctx, c, &p)

	slots := w.newSlots()

	milestones := make(chan milestone, maxOvertaking)
	var tracking sync.WaitGroup
	tracking.Go(func() { w.trackPosition(ctx, milestones) })
	defer tracking.Wait()
	defer close(milestones)

	at := p.position
	for {
		keys, nextCursor, err := w.listKeysToVisit(ctx, c, p, at)
		if err != nil {
			return err
		}

		w.measure(ctx, keys)

		for _, key := range keys {
			visitEnded, err := w.startVisit(ctx, slots, &p, key)
			if err != nil {
				return err
			}
			milestones <- milestone{position{Cursor: at.Cursor, After: key.name}, visitEnded}
		}

		if nextCursor == "" {
			return nil
		}
		at = position{Cursor: nextCursor}
		milestones <- milestone{position: at}
	}
}

// startVisit waits for memory and a concurrency slot, and visits key in a new goroutine. The channel receives the
// visit's result.
func (w *Worker) startVisit(ctx context.Context, slots slots, p *progress, key dueKey) (chan error, error) {
	v := &visit{worker: w, logs: w.Data, key: key.name, lastTime: key.lastTime, pass: p, commits: slots.commits}
	pool := slots.long
	var size int64
	if key.short && slots.short != nil {
		pool = slots.short
		size = key.size
	}

	if err := slots.memory.acquire(ctx, size); err != nil {
		return nil, err
	}
	slot, err := pool.Acquire(ctx)
	if err != nil {
		return nil, err
	}

	ended := make(chan error, 1)
	go func() {
		err := v.run(ctx)
		pool.Release(slot, err == nil)
		slots.memory.release(size)
		ended <- err
	}()
	return ended, nil
}

// trackPosition advances the position of the pass through milestones. It waits for the visits in order, so that the
// stored position never passes one that is running or was interrupted.
func (w *Worker) trackPosition(ctx context.Context, milestones <-chan milestone) {
	for m := range milestones {
		var err error
		if m.visitEnded != nil {
			err = <-m.visitEnded
		}

		// Once ctx has ended, a visit may have been cut short. The process that resumes the pass repeats it.
		if ctx.Err() == nil {
			w.recordFailure(m.After, err)
			w.updateProgress(func(p *progress) { p.position = m.position })
		}
	}
}

// listKeysToVisit lists the page of keys at at.Cursor, and returns those after at.After that need a visit, with the
// cursor of the next page. If the engine cannot list summaries of logs, it returns all keys of the page.
func (w *Worker) listKeysToVisit(
	ctx context.Context, c clock, p progress, at position,
) (keys []dueKey, nextCursor string, err error) {
	var names []string
	summaries, err := call(ctx, w, func(ctx context.Context) (summaries []durable.LogSummary, err error) {
		if lister, ok := durable.As[durable.SummaryLister](w.Data.Engine); ok {
			summaries, nextCursor, err = lister.ListSummaries(ctx, at.Cursor)
		} else {
			names, nextCursor, err = w.Data.Engine.ListLogs(ctx, at.Cursor)
		}
		return summaries, err
	})
	for _, name := range names {
		keys = append(keys, dueKey{name: name})
	}

	farFuture := c.now().Add(max(w.Entries, clockTolerance)).UnixMicro()
	lastDone := slices.IndexFunc(summaries, func(log durable.LogSummary) bool {
		return at.After != "" && log.Key == at.After
	})
	for _, log := range summaries[lastDone+1:] {
		if w.needsVisit(&p, log) {
			lastTime, _ := envelope.TimeOf(log.LastBody)
			short := log.Len <= bundled.ShortLog && lastTime < p.Cutoffs.Entries
			keys = append(keys, dueKey{name: log.Key, lastTime: lastTime, short: short, size: log.Size})
			continue
		}

		firstTime, _ := envelope.TimeOf(log.FirstBody)
		hasLaterEntries := log.First < log.Len-1
		if firstTime > farFuture && hasLaterEntries {
			heldUp := fmt.Errorf("its entry at offset %d is dated in the future, and holds up the later ones", log.First)
			w.recordFailure(log.Key, heldUp)
		}
	}
	return keys, nextCursor, err
}
