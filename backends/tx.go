package backends

import (
	"context"
	"reflect"
	"time"
)

// TxView is the part that a transactional view has in one write of a store. projected.InTx passes it
// to a projected.TxStore, and package durable passes it on to a durable.TxEngine.
type TxView struct {
	// Name identifies the view's checkpoint.
	Name string
	// TxType is the type of transaction that the view takes. It may be an interface type. A store
	// with only one type can ignore it.
	TxType reflect.Type
	// Write writes the view's rows in args.Tx, and fails if that is not a TxType. Give it the context
	// of the store's call, or one derived from it. It returns soon after that context ends, and does
	// not panic. It may be called again after a rollback.
	Write func(ctx context.Context, args TxArgs) error

	_ struct{}
}

// TxArgs is what a store gives to the Write function of a [TxView]. Only Tx is required. A wrapper
// around that function must pass on all fields.
type TxArgs struct {
	// Tx is the database's handle for the transaction. Only the store may commit or roll it back.
	Tx any
	// Timeout is how long a view may run inside a commit. Default 1 s. Pass the same value outside a
	// commit, where the view allows itself five times as long.
	Timeout time.Duration
	// Decode decodes the new entries of a commit from the bytes that are being stored, and returns them
	// as a slice of [At]. The view's function gets that copy of entries that cannot be copied deeply,
	// such as those with a *big.Int. Without Decode, it shares their unexported memory with the commit.
	// Package durable sets it, so an engine need not.
	Decode func() (any, error)

	_ struct{}
}
