package ferry

import (
	"context"
	"slices"
)

// Observers joins several observers into one. BatchStarted is called in their order, and each gets
// the context that the one before it returned. BatchEnded is called in the reverse order, as
// deferred functions are, with the context that the last BatchStarted returned. A panic of one does
// not keep the others from being called.
func Observers(observers ...Observer) Observer {
	all := slices.Clone(observers)
	return Observer{
		BatchStarted: func(ctx context.Context, b Batch) context.Context {
			for i := range all {
				ctx = all[i].started(ctx, b)
			}
			return ctx
		},
		BatchEnded: func(ctx context.Context, b Batch, err error) {
			for i := range slices.Backward(all) {
				all[i].ended(ctx, b, err)
			}
		},
		Overdue: func(b Batch) {
			for i := range all {
				all[i].overdue(b)
			}
		},
		ProjectionFailed: func(key any, err error) {
			for i := range all {
				all[i].projectionFailed(key, err)
			}
		},
		Overloaded: func(key any, bound Bound) {
			for i := range all {
				all[i].overloaded(key, &BoundError{Bound: bound})
			}
		},
	}
}
