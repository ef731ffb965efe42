package outbox

import (
	"context"
	"errors"
	"runtime"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/projected"
)

// Outbox is a running [Pipeline], with its lanes and its sweeper. Make one with [Open]; the zero value is not usable.
// It is safe for concurrent use.
type Outbox[S, I, Row any] struct {
	// No field may name the type of a pipeline or a sweeper, which every importer of a library would compile again.
	lanes        *ferry.Ferry[string, I, Outcome[Row]]
	state        func(ctx context.Context, key string) (S, error)
	await        func(ctx context.Context, key, id string) (projected.Status, error)
	lookup       func(ctx context.Context, key, id string) (Row, bool, error)
	sweeper      runningSweeper
	uninstrument func() error
	onDrop       runtime.Cleanup
}

// Submit adds input to the next batch of its key, and blocks until it has an outcome or ctx ends. Without an error, the
// input is durable unless the outcome's Result has a Rejection.
//
// After an error the input may be stored all the same, unless failure.IsBadInput is true, so submit it again with the
// same ID. A batch may use input after Submit has returned: see [ferry.Ferry.Submit].
func (o *Outbox[S, I, Row]) Submit(ctx context.Context, input I) (Outcome[Row], error) {
	return o.lanes.Submit(ctx, input)
}

// SubmitAll queues all inputs before it waits, so that they share batches. It returns an outcome and an error for each.
// Later inputs of a key can overtake one that has failed: see [ferry.Ferry.SubmitAll].
func (o *Outbox[S, I, Row]) SubmitAll(ctx context.Context, inputs []I) ([]Outcome[Row], []error) {
	return o.lanes.SubmitAll(ctx, inputs)
}

// SubmitInOrder is [Outbox.SubmitAll], but once an input has failed, even as a bad input, the later ones of its key fail
// with [ferry.ErrSkipped]: see [ferry.Ferry.SubmitInOrder].
func (o *Outbox[S, I, Row]) SubmitInOrder(ctx context.Context, inputs []I) ([]Outcome[Row], []error) {
	return o.lanes.SubmitInOrder(ctx, inputs)
}

// State returns the state of key, which includes every input that any process has committed. A key without a record has
// the zero state, or that of [StartFrom].
//
// State reads the table, never the cache, and adds no retries to the table's own. It does not wait for PostgreSQL's synchronous
// standby, so a failover can lose an input that the state includes, unless that input was acknowledged.
func (o *Outbox[S, I, Row]) State(ctx context.Context, key string) (S, error) {
	return o.state(ctx, key)
}

// Await blocks until the input with this key and ID has its row in the table, and returns Projected. It returns Committed
// if ctx ends first, and Unknown at once if it does not find the input: see [projected.Provided.Await]. With an error,
// Unknown says nothing about the input.
func (o *Outbox[S, I, Row]) Await(ctx context.Context, key, id string) (projected.Status, error) {
	return o.await(ctx, key, id)
}

// Live is a liveness probe. It fails if a batch or the sweeper has ignored its deadline for a minute, and with
// [ferry.ErrClosed] once the outbox is closed. It makes no request, and a store that is down or slow does not fail it.
func (o *Outbox[S, I, Row]) Live() error {
	return errors.Join(o.lanes.Live(), o.sweeper.live())
}

// Close rejects new inputs with [ferry.ErrClosed], and finishes those that were accepted. Then it stops the sweeper and
// what [Options].Instrument has started. Rows that still wait are left to the next sweeper. Close may be called again. It
// does not close the store, so State, Lookup and Await keep working. Inputs that fail meanwhile are reported only to their callers.
//
// If ctx ends first, Close cancels the remaining batches, and returns the error of ctx. What was committed is safe. The
// batches and the sweeper each get the lanes' CancelGrace to return, so only a call that ignores its context outlives Close.
func (o *Outbox[S, I, Row]) Close(ctx context.Context) error {
	lanesErr := o.lanes.Close(ctx)
	if errors.Is(lanesErr, ferry.ErrReentrant) {
		return lanesErr // The lanes are still open, and need their sweeper.
	}

	o.onDrop.Stop()
	sweeperErr := o.sweeper.stop(ctx)
	return errors.Join(lanesErr, sweeperErr, o.uninstrument())
}
