package mongodb

import (
	"context"
	"time"

	"github.com/goferry/goferry/schedule"
)

// chore is background work that runs only on request, so an idle DB sends nothing.
type chore chan struct{}

// startChore runs work after a request, but at most once per pause, until the DB is closed.
func (d *DB) startChore(pause time.Duration, work func(context.Context)) chore {
	requests := make(chore, 1)
	d.chores.Go(func() {
		for schedule.Sleep(d.life, pause) == nil {
			select {
			case <-d.life.Done():
			case <-requests:
				ctx, cancel := context.WithTimeout(d.life, d.timeout)
				work(ctx)
				cancel()
			}
		}
	})
	return requests
}

// request never blocks, even if c is nil.
func (c chore) request() {
	select {
	case c <- struct{}{}:
	default:
	}
}
