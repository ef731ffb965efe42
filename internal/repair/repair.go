// Package repair lets the audit package restore rows of a transactional view under a lock, when
// commits advance the view's checkpoint too often for a compare-and-swap to succeed. The request
// travels in the context because the caller's own store type lies between audit and the engine.
package repair

import "context"

// Check runs while the checkpoint is locked, before the rows are written. It returns an error
// unless they are still missing.
type Check func(context.Context) error

type key struct{ view string }

// With returns a context that asks the store to restore rows of view under a lock.
func With(ctx context.Context, view string, check Check) context.Context {
	return context.WithValue(ctx, key{view}, check)
}

// From returns the check that ctx carries for view, or nil.
func From(ctx context.Context, view string) Check {
	check, _ := ctx.Value(key{view}).(Check)
	return check
}
