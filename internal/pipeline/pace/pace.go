// Package pace spreads work over time, so that it leaves the store to others.
package pace

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/goferry/goferry/schedule"
)

// Pace is how fast entries may be written. It may be used concurrently.
type Pace struct {
	each time.Duration // for one entry
	mu   sync.Mutex
	next time.Time // guarded by mu; when what was counted has had its time
}

// New returns a pace of so many entries per second, 10,000 if that is 0. What was left over in the
// last second may be written at once.
func New(rate int) *Pace {
	return &Pace{each: time.Second / time.Duration(cmp.Or(rate, 10_000))}
}

// Wait waits until what was counted before has had its time, and counts so many entries more. If ctx
// ends before that, it counts nothing, and returns false at once.
func (p *Pace) Wait(ctx context.Context, entries int) (bool, error) {
	pause, ok := p.count(ctx, entries)
	if !ok {
		return false, nil
	}
	return true, schedule.Sleep(ctx, pause)
}

func (p *Pace) count(ctx context.Context, entries int) (pause time.Duration, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	if least := now.Add(-time.Second); p.next.Before(least) {
		p.next = least
	}
	if deadline, ok := ctx.Deadline(); ok && p.next.After(deadline) {
		return 0, false
	}
	pause = p.next.Sub(now)
	p.next = p.next.Add(time.Duration(entries) * p.each)
	return pause, true
}
