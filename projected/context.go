package projected

import (
	"context"
	"time"

	"github.com/goferry/goferry/internal/base/callctx"
	"github.com/goferry/goferry/internal/base/pace"
)

// sweepValues is what a sweeper passes to this package's views. It travels in the context, because the
// user's functions lie between the two. Outside a sweeper all fields are zero.
type sweepValues struct {
	// wiring is set while the sweeper lists the pending keys. The PendingKeys function of each view records the
	// view's name in it.
	wiring *wiring
	// storePace is set while a sweeper without Every lists the pending keys.
	storePace *storePace

	// These fields are set in a visit.
	pace   *pace.Pace    // enforces Sweeper.Rate; nil if the visit is not limited
	park   Park          // Sweeper.Park
	stalls *stalledMarks // collects the checkpoints at which the visit's views have failed to advance

	// preempted is set in a visit that holds a [ticket], and ends when the visit should stop after its current page. That
	// is when the visit's context ends, or earlier if a [Provided.Call] or another visit waits for the key.
	preempted context.Context
}

// Preempted implements [callctx.Sweep].
func (v sweepValues) Preempted() <-chan struct{} {
	if v.preempted == nil {
		return nil
	}
	return v.preempted.Done()
}

var _ callctx.Listing = sweepValues{}

// ReportPause implements [callctx.Listing].
func (v sweepValues) ReportPause(pause time.Duration) { v.storePace.report(pause) }

// attachTo returns a context that carries v.
func (v sweepValues) attachTo(ctx context.Context) context.Context {
	return context.WithValue(ctx, callctx.SweepKey{}, v)
}

// sweepValuesOf returns the values that ctx carries, or zero values.
func sweepValuesOf(ctx context.Context) sweepValues {
	v, _ := ctx.Value(callctx.SweepKey{}).(sweepValues)
	return v
}

// preemptionOf returns a context that ends when the visit of ctx should stop after its current page. Outside
// a visit that holds a ticket it returns ctx.
func preemptionOf(ctx context.Context) context.Context {
	if preempted := sweepValuesOf(ctx).preempted; preempted != nil {
		return preempted
	}
	return ctx
}
