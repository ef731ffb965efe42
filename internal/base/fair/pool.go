package fair

import (
	"context"
	"sync"
	"time"
)

// Pool wraps [Slots] for goroutines that block until they have a slot, in order of arrival. It is safe for
// concurrent use.
type Pool struct {
	// firstInLine is a lock that the goroutine which gets the next slot holds. The others queue on this channel, so
	// only one goroutine at a time waits for freed.
	firstInLine chan struct{}
	freed       chan struct{} // signals that a slot was released

	mu    sync.Mutex
	slots Slots // guarded by mu
}

// NewPool returns a pool with these fields of [Slots].
func NewPool(limit, maxSlow int, minPatience time.Duration) *Pool {
	return &Pool{
		firstInLine: make(chan struct{}, 1),
		freed:       make(chan struct{}, 1),
		slots:       Slots{Limit: limit, MaxSlow: maxSlow, MinPatience: minPatience},
	}
}

// Acquire waits for a slot, or returns the error of ctx.
func (p *Pool) Acquire(ctx context.Context) (*Slot, error) {
	select {
	case p.firstInLine <- struct{}{}:
		defer func() { <-p.firstInLine }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	for ctx.Err() == nil {
		p.mu.Lock()
		slot, wait := p.slots.Take()
		p.mu.Unlock()
		if slot != nil {
			return slot, nil
		}

		var oldestIsSlow <-chan time.Time
		if wait > 0 {
			oldestIsSlow = time.After(wait)
		}
		select {
		case <-p.freed:
		case <-oldestIsSlow:
		case <-ctx.Done():
		}
	}
	return nil, ctx.Err()
}

// Release frees slot as [Slots.Release] does, and wakes the first waiting goroutine.
func (p *Pool) Release(slot *Slot, succeeded bool) {
	p.mu.Lock()
	p.slots.Release(slot, succeeded)
	p.mu.Unlock()

	select {
	case p.freed <- struct{}{}:
	default:
	}
}

// SetLimit changes [Slots].Limit. Waiting goroutines notice a higher limit at the next release.
func (p *Pool) SetLimit(limit int) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.slots.Limit = limit
}

// Patience returns the duration after which an operation is slow: see [Slots.Patience].
func (p *Pool) Patience() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.slots.Patience()
}
