package kit

import (
	"context"
	"sync/atomic"
)

// expiring is a context that cancels itself after a number of calls of Done and Err. A client consults its context
// for every request, so this makes a function fail between two of its requests, on a machine of any speed.
type expiring struct {
	context.Context
	cancel    context.CancelFunc
	remaining atomic.Int64
}

// expireAfter returns a context that is alive for that many calls of Done and Err. The caller must cancel it.
func expireAfter(ctx context.Context, calls int) *expiring {
	e := &expiring{}
	e.Context, e.cancel = context.WithCancel(ctx)
	e.remaining.Store(int64(calls))
	return e
}

func (e *expiring) Done() <-chan struct{} {
	e.count()
	return e.Context.Done()
}

func (e *expiring) Err() error {
	e.count()
	return e.Context.Err()
}

func (e *expiring) count() {
	if e.remaining.Add(-1) == -1 {
		e.cancel()
	}
}

// expired reports whether the calls have run out.
func (e *expiring) expired() bool { return e.remaining.Load() < 0 }
