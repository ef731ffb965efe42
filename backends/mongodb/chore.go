package mongodb

import (
	"context"
	"time"

	"github.com/goferry/goferry/schedule"
)

// chore is background work that runs only on request, so an idle DB sends nothing.
type chore chan struct{}

// startChore starts a goroutine that runs work after each request, until the DB is closed. It waits for pause before the
// first run and after each one. Requests that arrive meanwhile are merged into one.
func (d *DB) startChore(pause time.Duration, work func(context.Context)) chore {
	requests := make(chore, 1)
	d.chores.Go(func() {
		for schedule.Sleep(d.choreCtx, pause) == nil {
			select {
			case <-d.choreCtx.Done():
			case <-requests:
				ctx, cancel := context.WithTimeout(d.choreCtx, d.timeout)
				work(ctx)
				cancel()
			}
		}
	})
	return requests
}

// request asks for a run of the chore. It never blocks, even if c is nil.
func (c chore) request() {
	select {
	case c <- struct{}{}:
	default:
	}
}
