package callctx

import (
	"context"
	"time"
)

// Listing is the [Sweep] in the context of a sweeper's listing.
type Listing interface {
	// ReportPause takes the pause that a listed store needs between two listings, or zero if it needs none.
	ReportPause(pause time.Duration)
}

// ReportPause passes pause to the [Listing] of ctx, if there is one.
func ReportPause(ctx context.Context, pause time.Duration) {
	if listing, ok := ctx.Value(SweepKey{}).(Listing); ok {
		listing.ReportPause(pause)
	}
}
