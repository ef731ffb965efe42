package relay

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry/internal/base/fair"
	"github.com/goferry/goferry/internal/service/envelope"
)

// A store that is short of capacity serves each kind of work in proportion to its calls in flight. Commands have a few
// hundred, and a view in trouble may have thousands. So while commands are late, limiters bound the calls that grow
// with a view's trouble: heartbeats, and the reads and claims with which a retry, a backlog or a detour begins.
//
// A prompt delivery passes no limiter, because it begins without a store call. Nor does the write that records a
// delivery, because delaying that would save nothing and could cause a repeat. See
// internal/service/DESIGN.md#deliveries-under-overload.
const (
	// maxCatchUpCalls bounds the reads and claims of one view's visits, and separately the reads of its detours. Each
	// leads to two or three more calls.
	maxCatchUpCalls = 32
	// maxHeartbeats bounds the heartbeats of one view. It is higher, because a late heartbeat may cause a repeat, and
	// equals the default number of lanes that commit at once.
	maxHeartbeats = 256

	// Once commands are prompt again, a bound doubles every widenEvery, and ends after openAfter. If it ended at once,
	// the waiting calls would fill the store for seconds before a late command could show that.
	widenEvery = 2 * time.Second
	openAfter  = 5 * widenEvery
)

// limiter bounds one kind of store call while commands are late.
type limiter struct {
	pressure *Pressure // With nil, the limiter is always open.
	limit    int
	slots    *fair.Pool
	waiting  atomic.Int64
}

func newLimiter(limit int) *limiter {
	// A call that hangs, as on a locked key, stops counting.
	return &limiter{limit: limit, slots: fair.NewPool(limit, maxSlow, LateAfter)}
}

func (l *limiter) isOpen() bool { return l.pressure.sinceLate() >= openAfter }

// enter waits until a call may begin, or returns the error of ctx. When the call has ended, pass the slot to leave. It
// is nil if the limiter is open.
func (l *limiter) enter(ctx context.Context) (*fair.Slot, error) {
	if l.isOpen() {
		return nil, nil
	}

	l.waiting.Add(1)
	defer l.waiting.Add(-1)

	l.updateLimit()
	return l.slots.Acquire(ctx)
}

func (l *limiter) leave(slot *fair.Slot) {
	if slot != nil {
		l.updateLimit()
		l.slots.Release(slot, true)
	}
}

func (l *limiter) updateLimit() {
	doublings := min(l.pressure.sinceLate(), openAfter) / widenEvery
	l.slots.SetLimit(l.limit << doublings)
}

// YieldTo makes the relay's deliveries yield the store while commands are late. Call it before the sweeper runs.
func (r *Relay) YieldTo(pressure *Pressure) {
	r.catchUp.pressure = pressure
	r.heartbeats.pressure = pressure
}

// Yielding reports whether visits are waiting at a limiter: see [fair.Slots].Yielding.
func (r *Relay) Yielding() bool { return r.catchUp.waiting.Load() > 0 }

// savesWrites reports whether the relay does without heartbeats and claims, because commands are late. Only messages
// and routes can, because a destination ignores a repeated letter.
func (r *Relay) savesWrites() bool { return envelope.Sends(r.view.Name) && !r.catchUp.isOpen() }

// YieldTo makes the courier's detours yield the store while commands are late. Call it before Start.
func (c *Courier) YieldTo(pressure *Pressure) { c.detourReads.pressure = pressure }
