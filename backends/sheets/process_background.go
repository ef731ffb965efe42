package sheets

import (
	"context"
	"errors"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/goferry/goferry/backends/sheets/internal/fence"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
	"github.com/goferry/goferry/schedule"
)

// While callers write, background work rests restFactor times as long as it has held the turn, but at
// most maxRest.
const (
	restFactor = 4
	maxRest    = time.Minute
)

// maxPromptRetries is how often in a row background work retries a lost race without waiting. It bounds
// the quota that those attempts borrow.
const maxPromptRetries = 5

// upkeep decides when the syncs and cleanups of [Queue.Run] may ask for the turn. A turn cannot be
// interrupted, so callers get their precedence from these rules:
//
//   - One background operation runs at a time, and it releases the turn after each attempt.
//   - It waits for its own part of the quota, before it takes the turn.
//   - If callers are waiting, it begins right after their batch, when the next one has to wait for
//     the quota anyway.
//   - It rests after each attempt.
//
// After a race that it has lost to another process, it asks for the turn at once. That process now pauses
// for this one, and the waits would miss the pause.
type upkeep struct {
	running *semaphore.Weighted // held by the background operation

	mu         sync.Mutex
	submits    int           // guarded by mu: the calls of Queue.Submit that have not returned
	returned   chan struct{} // guarded by mu: closed when the next of them returns; nil if nobody waits for that
	lastWriter time.Time     // guarded by mu: when a caller last had the turn
	restUntil  time.Time     // guarded by mu
}

// backgroundTurn is [Queue.turnOf] for background work.
func (q *Queue) backgroundTurn(ctx context.Context, wrote *bool, op func(context.Context) error) error {
	if err := q.upkeep.running.Acquire(ctx, 1); err != nil {
		return errorAfter(err, *wrote)
	}
	defer q.upkeep.running.Release(1)

	// The rest after an earlier operation does not count against the patience of this one.
	if err := q.upkeep.rest(ctx); err != nil {
		return errorAfter(err, *wrote)
	}

	lostRaces := 0 // since the last wait
	return q.attempts(ctx, wrote, op, func(ctx context.Context, work func(context.Context) error) error {
		if lostRaces == 0 {
			if err := q.yieldToCallers(ctx); err != nil {
				return err
			}
		}

		err := q.holding(ctx, wrote, func() error {
			if err := q.awaitOthers(ctx); err != nil {
				return err
			}

			q.background = true
			defer func() { q.background = false }()
			defer q.upkeep.heldSince(time.Now())
			return work(grid.InBackground(ctx))
		})

		if q.lostRace(err) && lostRaces < maxPromptRetries {
			lostRaces++
		} else {
			lostRaces = 0
		}
		return err
	})
}

// yieldToCallers waits until an attempt of background work delays callers least.
func (q *Queue) yieldToCallers(ctx context.Context) error {
	if err := q.upkeep.rest(ctx); err != nil {
		return err
	}
	if err := q.pacer.AwaitBackground(ctx); err != nil {
		return q.quotaError(err)
	}
	return q.awaitLull(ctx)
}

// lostRace reports whether another process may have caused err by committing first. A process that is
// alone gets errMoved too, when people move rows or a response is lost.
func (q *Queue) lostRace(err error) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return errors.Is(err, fence.ErrConflict) || errors.Is(err, errMoved) && q.others() > 0
}

// awaitLull waits for the end of the callers' batch. If other processes come next, the callers that wait
// for those go first, too, but only once.
func (q *Queue) awaitLull(ctx context.Context) error {
	q.upkeep.awaitBatch(ctx)

	q.mu.Lock()
	othersNext := time.Until(q.gap) > 0
	q.mu.Unlock()
	if !othersNext {
		return nil
	}

	if err := q.awaitOthers(ctx); err != nil {
		return err
	}
	q.upkeep.awaitBatch(ctx)
	return nil
}

func (u *upkeep) hasSubmits() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.submits > 0
}

// submitting notes a call of [Queue.Submit], which must call done when it returns.
func (u *upkeep) submitting() (done func()) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.submits++

	return func() {
		u.mu.Lock()
		defer u.mu.Unlock()

		u.submits--
		if u.returned != nil {
			close(u.returned)
			u.returned = nil
		}
	}
}

// awaitBatch blocks until a call of [Queue.Submit] returns, if there is one, or until ctx ends.
func (u *upkeep) awaitBatch(ctx context.Context) {
	u.mu.Lock()
	if u.submits == 0 {
		u.mu.Unlock()
		return
	}
	returned := make(chan struct{})
	u.returned = returned
	u.mu.Unlock()

	select {
	case <-returned:
	case <-ctx.Done():
	}
}

// noteWriter notes that a caller has the turn.
func (u *upkeep) noteWriter() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.lastWriter = time.Now()
}

// heldSince notes that background work has held the turn from start until now.
func (u *upkeep) heldSince(start time.Time) {
	u.mu.Lock()
	defer u.mu.Unlock()

	if u.submits > 0 || start.Sub(u.lastWriter) < maxRest {
		u.restUntil = time.Now().Add(min(restFactor*time.Since(start), maxRest))
	}
}

func (u *upkeep) rest(ctx context.Context) error {
	u.mu.Lock()
	until := u.restUntil
	u.mu.Unlock()
	return schedule.Sleep(ctx, time.Until(until))
}
