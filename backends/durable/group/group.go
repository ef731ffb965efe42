// Package group runs the operations of many callers in batches. While a batch runs, the operations
// that arrive wait, and become the next batch.
//
// This is group commit without a timer: an operation that arrives while nothing runs is run at
// once, and the waiting operations share a batch.
package group

import (
	"context"

	"github.com/goferry/goferry/internal/store/share"
)

// ErrClosed is the error of an operation that was not run, because its group was closed.
var ErrClosed = share.ErrClosed

// Group runs batches in goroutines of its own. The zero value is not usable: make one with [New].
type Group[T any] struct {
	shared *share.Group[T]
}

// New starts a group with the given number of workers. Each worker runs one batch at a time, of at most
// max operations, in the order in which they arrived. run must return one error per operation, in their
// order, and must not panic. Its context ends when none of the batch's callers waits any more. Call
// Close to end the workers.
func New[T any](workers, max int, run func(ctx context.Context, batch []T) []error) *Group[T] {
	config := share.Config[T]{Workers: workers, Max: max, Run: run}
	return &Group[T]{shared: share.New(config)}
}

// Do waits until op has run, and returns its error. It returns [ErrClosed] only if op has not run
// and never will. If ctx ends first, Do returns the error of ctx at once: op may have run, may be
// running, or may never run. Do may be called by any number of goroutines at once.
func (g *Group[T]) Do(ctx context.Context, op T) error { return g.shared.Do(ctx, op) }

// Close makes [Group.Do] reject operations that no worker has taken, and waits for the batches that
// are running. It may be called more than once.
func (g *Group[T]) Close() { g.shared.Close() }
