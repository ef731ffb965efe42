// Package pace limits the rate of background work, such as a backfill, so that the store has capacity left for
// other callers.
package pace

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/goferry/goferry/schedule"
)

// DefaultRate is the number of entries per second that a rate of 0 stands for.
const DefaultRate = 10_000

// Pace is a rate limiter for entries. It is safe for concurrent use.
//
// A caller waits only for the entries of earlier callers, and its own entries delay the next caller. So a batch of
// any size is admitted, and the rate holds on average.
type Pace struct {
	perEntry time.Duration // the inverse of the rate

	mu   sync.Mutex
	next time.Time // guarded by mu; when the time that has been reserved so far ends
}

// New returns a limiter for rate entries per second, or [DefaultRate] if rate is 0. The unused capacity of the
// last second is available as a burst.
func New(rate int) *Pace {
	return &Pace{perEntry: time.Second / time.Duration(cmp.Or(rate, DefaultRate))}
}

// Wait blocks until the rate allows more entries, and reserves time for these. If the wait would outlast the
// deadline of ctx, it reserves nothing and returns false at once. If ctx is cancelled during the wait, it returns
// true and an error.
func (p *Pace) Wait(ctx context.Context, entries int) (bool, error) {
	pause, ok := p.reserve(ctx, entries)
	if !ok {
		return false, nil
	}
	return true, schedule.Sleep(ctx, pause)
}

// Limiting reports whether the rate is what limits the callers at the moment. It is not if they have left more than half
// a second of capacity unused.
func (p *Pace) Limiting() bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	return time.Since(p.next) < time.Second/2
}

// reserve reserves time for entries, and returns how long the caller must wait first. If that wait would outlast
// the deadline of ctx, it reserves nothing and returns false.
func (p *Pace) reserve(ctx context.Context, entries int) (pause time.Duration, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()

	// Capacity that was unused for more than a second is lost.
	now := time.Now()
	if earliest := now.Add(-time.Second); p.next.Before(earliest) {
		p.next = earliest
	}

	if deadline, ok := ctx.Deadline(); ok && p.next.After(deadline) {
		return 0, false
	}

	pause = p.next.Sub(now)
	p.next = p.next.Add(time.Duration(entries) * p.perEntry)
	return pause, true
}
