package ferry

import (
	"context"
	"slices"
)

// Observers joins several observers into one.
//
// Their BatchStarted hooks run in the given order, and each gets the context that the previous hook
// returned. Their BatchEnded hooks run in reverse order, as deferred functions do, and all get the
// context that the last BatchStarted returned. If one hook panics, the others still run.
func Observers(observers ...Observer) Observer {
	given := slices.Clone(observers)
	panicked := func(ctx context.Context, message string, err error) {
		for i := range given {
			given[i].logPanic(ctx, message, err)
		}
	}

	// The panic of one observer goes to the logs of all.
	all := slices.Clone(observers)
	for i := range all {
		all[i].panicked = panicked
	}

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
		panicked: panicked,
	}
}
