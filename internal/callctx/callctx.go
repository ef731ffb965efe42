// Package callctx holds the context values that one package of goferry passes to another. They
// travel in the context because the user's functions and store wrappers lie between the layers.
//
//	ferry           -> projected   [Teller]
//	fold            -> durable     [Writer]
//	projected.InTx  -> durable     [WithTx]
//	audit           -> durable     [WithRepair]
//	durable         -> projected   [WithDecoder]
//
// Package fold imports this package, so it may use only the standard library.
package callctx

import "context"

// Teller lets a call of a ferry say what it would return if it ended now. A projection uses it after
// the commit, so that callers learn that their entries are durable even if the view hangs.
//
// Tell takes a func(I) (O, bool), where I and O are the input and output types of the call. That
// function returns the output for an input, if there is one, and may be called concurrently.
// Tell(nil) removes it.
type Teller interface{ Tell(answers any) }

// TellerKey is the key of the [Teller] in the context of a ferry's call.
type TellerKey struct{}

// TellerOf returns the Teller of ctx, if it has one.
func TellerOf(ctx context.Context) (Teller, bool) {
	teller, ok := ctx.Value(TellerKey{}).(Teller)
	return teller, ok
}

type txKey struct{}

// WithTx tells the store that the view function takes a transaction of type Tx.
func WithTx[Tx any](ctx context.Context) context.Context {
	var zero Tx
	return context.WithValue(ctx, txKey{}, zero)
}

// ZeroTx returns the zero value of the type given to [WithTx]. It is nil for an interface type, and
// if ctx has no type.
func ZeroTx(ctx context.Context) any { return ctx.Value(txKey{}) }

type repairKey struct{ view string }

// WithRepair asks the store to restore rows of view while it locks the view's checkpoint, because
// commits advance the checkpoint too often for a compare-and-swap to succeed. check runs under the
// lock, before the rows are written, and returns an error unless they are still missing.
func WithRepair(ctx context.Context, view string, check func(context.Context) error) context.Context {
	return context.WithValue(ctx, repairKey{view}, check)
}

// RepairOf returns the check that ctx carries for view, or nil.
func RepairOf(ctx context.Context, view string) func(context.Context) error {
	check, _ := ctx.Value(repairKey{view}).(func(context.Context) error)
	return check
}

type decoderKey struct{}

// WithDecoder gives a view a function that decodes the new entries of a commit from their stored
// form. The view uses it for entries that it cannot copy deeply. A nil decode hides an outer one.
func WithDecoder[Row any](ctx context.Context, decode func() ([]Row, error)) context.Context {
	return context.WithValue(ctx, decoderKey{}, decode)
}

// DecoderOf returns the decoder that ctx carries for Row, or nil.
func DecoderOf[Row any](ctx context.Context) func() ([]Row, error) {
	decode, _ := ctx.Value(decoderKey{}).(func() ([]Row, error))
	return decode
}
