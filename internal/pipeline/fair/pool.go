package fair

import (
	"context"
	"sync"
	"time"
)

// Pool is [Slots] for goroutines that wait, in order of arrival. It is safe for concurrent use.
type Pool struct {
	first chan struct{} // held by the goroutine that gets the next slot
	freed chan struct{}

	mu    sync.Mutex
	slots Slots // guarded by mu
}

// NewPool returns a pool with these fields of [Slots].
func NewPool(limit, maxSlow int, minPatience time.Duration) *Pool {
	return &Pool{
		first: make(chan struct{}, 1), freed: make(chan struct{}, 1),
		slots: Slots{Limit: limit, MaxSlow: maxSlow, MinPatience: minPatience},
	}
}

// Acquire waits for a slot, or returns the error of ctx.
func (p *Pool) Acquire(ctx context.Context) (*Slot, error) {
	select {
	case p.first <- struct{}{}:
		defer func() { <-p.first }()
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
		var slow <-chan time.Time
		if wait > 0 {
			slow = time.After(wait)
		}
		select {
		case <-p.freed:
		case <-slow:
		case <-ctx.Done():
		}
	}
	return nil, ctx.Err()
}

// Release is [Slots.Release].
func (p *Pool) Release(slot *Slot, succeeded bool) {
	p.mu.Lock()
	p.slots.Release(slot, succeeded)
	p.mu.Unlock()
	select {
	case p.freed <- struct{}{}:
	default:
	}
}

// Patience is [Slots.Patience].
func (p *Pool) Patience() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.slots.Patience()
}
