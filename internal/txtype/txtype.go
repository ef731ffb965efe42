// Package txtype tells a store which type of transaction a view function takes. The type travels in
// the context, so it passes through stores that wrap other stores.
package txtype

import "context"

type key struct{}

// With returns a context for a view function that takes a Tx.
func With[Tx any](ctx context.Context) context.Context {
	var zero Tx
	return context.WithValue(ctx, key{}, zero)
}

// Zero returns the zero value of the type in ctx. It is nil for an interface, or without a type.
func Zero(ctx context.Context) any { return ctx.Value(key{}) }
