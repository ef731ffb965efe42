package postgres

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"
)

var (
	errViewsBusy   = errors.New("all Config.MaxViewConns connections are in use by views")
	errViewBlocked = errors.New("the view is blocked: another of its transactions hit the lock timeout")
)

// viewSlots limits the transactions that run view functions, so that the pool always has
// connections for commits and reads, including the reads of those functions.
type viewSlots struct {
	used   chan struct{}
	turns  atomic.Int64 // How many of used hold the turn of a key.
	queues sync.Map     // From viewName to a chan struct{}, which shed closes.
}

type viewName struct{ kind, view string }

// acquire takes a slot. It waits at most for limit, and leaves the caller most of its deadline.
func (s *viewSlots) acquire(ctx context.Context, view viewName, limit time.Duration) error {
	select {
	case s.used <- struct{}{}:
		return nil
	default:
	}
	queue, _ := s.queues.LoadOrStore(view, make(chan struct{}))
	select {
	case s.used <- struct{}{}:
		return nil
	case <-queue.(chan struct{}):
		return errViewBlocked
	case <-time.After(timeShare(ctx, 4, limit)):
		return errViewsBusy
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *viewSlots) release() { <-s.used }

// shed fails the callers that wait to run a blocked view. Otherwise each would take its turn to
// wait for the same lock, and keep other views from running.
func (s *viewSlots) shed(view viewName) {
	if queue, ok := s.queues.LoadAndDelete(view); ok {
		close(queue.(chan struct{}))
	}
}

// acquireTurn takes a free slot for a turn. Turns get at most half of the slots, because their
// holders need another one to commit.
func (s *viewSlots) acquireTurn() bool {
	if s.turns.Add(1) <= int64(cap(s.used)/2) {
		select {
		case s.used <- struct{}{}:
			return true
		default:
		}
	}
	s.turns.Add(-1)
	return false
}

func (s *viewSlots) releaseTurn() {
	s.release()
	s.turns.Add(-1)
}

// timeShare returns one of so many parts of the time that ctx has left, and at most limit.
func timeShare(ctx context.Context, parts int, limit time.Duration) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return min(limit, time.Until(deadline)/time.Duration(parts))
	}
	return limit
}
