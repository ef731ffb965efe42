package projected

import (
	"context"

	"github.com/goferry/goferry/internal/pipeline/pace"
)

// sweeping is what a sweeper passes in the context to the functions that it runs. Outside a sweeper
// it is zero.
type sweeping struct {
	wiring  *wiring         // in a listing
	pace    *pace.Pace      // in a visit
	park    Park            // in a visit
	blocked *blockers       // in a visit
	hurried context.Context // in the projection of a visit; ends when a call waits for the key
}

type sweepingKey struct{}

func (s sweeping) in(ctx context.Context) context.Context {
	return context.WithValue(ctx, sweepingKey{}, s)
}

func sweepingOf(ctx context.Context) sweeping {
	s, _ := ctx.Value(sweepingKey{}).(sweeping)
	return s
}
