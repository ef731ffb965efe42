package postgres

import (
	"context"
	"errors"
	"sync"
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
	queues sync.Map // From viewName to a chan struct{}, which shed closes.
}

type viewName struct{ kind, view string }

// acquire takes a slot. It waits at most for limit, and leaves the caller most of its deadline.
func (s *viewSlots) acquire(ctx context.Context, view viewName, limit time.Duration) error {
	select {
	case s.used <- struct{}{}:
		return nil
	default:
	}
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline)/4)
	}
	queue, _ := s.queues.LoadOrStore(view, make(chan struct{}))
	select {
	case s.used <- struct{}{}:
		return nil
	case <-queue.(chan struct{}):
		return errViewBlocked
	case <-time.After(limit):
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
