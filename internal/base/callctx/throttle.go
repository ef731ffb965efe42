package callctx

import (
	"context"
	"time"
)

// Throttle describes an attempt of a request that the store has throttled.
type Throttle struct {
	First   bool          // It was the request's first attempt.
	Last    bool          // The request is out of time, and will not be sent again.
	Pause   time.Duration // the wait before the next attempt
	Holding bool          // The call must keep its slot: see schedule.Holding.
}

// ThrottleListener receives the reports of package throttle. The call of a ferry implements it.
type ThrottleListener interface {
	// Throttled reports a throttle, and returns whether to send the request again.
	Throttled(Throttle) (resend bool)
	// Served reports any other reply, and whether it was that of the request's first attempt.
	Served(first bool)
}

// ThrottleListenerKey is the key of the [ThrottleListener] in the context of a ferry's call, for as long as the call or
// its projection runs.
type ThrottleListenerKey struct{}

// Sweep is the work of a sweeper.
type Sweep interface {
	// Preempted returns a channel that is closed once a caller waits for the work to end. It is nil if none can.
	Preempted() <-chan struct{}
}

// SweepKey is the key of the [Sweep] in the context of a sweeper's visit or listing.
type SweepKey struct{}

// Preempted returns the channel of the [Sweep] of ctx, or nil.
func Preempted(ctx context.Context) <-chan struct{} {
	if sweep, ok := ctx.Value(SweepKey{}).(Sweep); ok {
		return sweep.Preempted()
	}
	return nil
}
