package schedule

import (
	"context"
	"time"
)

// Slot is a batch's permit to run. A ferry has a limited number of slots, and puts a batch's slot into
// the batch's context, under [SlotKey]. Its methods are safe for concurrent use.
type Slot interface {
	// Yield lets another batch have the slot. If it returns an error, the batch keeps the slot, and
	// should not pause.
	Yield() error

	// Take blocks until the batch has a slot again. When ctx ends it returns at once, without a slot.
	Take(ctx context.Context)
}

// SlotKey is the key under which a context has its [Slot].
type SlotKey struct{}

// Pause is [Sleep] for a ferry's batch function that has nothing to do until its next attempt. It gives
// the batch's slot to another key for the time d, and then blocks until the batch has a slot again.
// Folds and projections wait in this way between their retries. Outside a batch, Pause just sleeps.
//
// Pause returns the errors of Sleep. If too many batches are pausing already, it returns the error of
// [Slot.Yield] at once.
//
// Do not pause inside an operation of a store, such as a wait for its rate limiter, because the slot is
// there to limit that work. If you hold something that other batches need, such as a pooled connection,
// use [Holding].
func Pause(ctx context.Context, d time.Duration) error {
	slot, ok := ctx.Value(SlotKey{}).(Slot)
	if !ok || d <= 0 || ctx.Err() != nil {
		return Sleep(ctx, d)
	}
	if err := slot.Yield(); err != nil {
		return err
	}
	defer slot.Take(ctx)
	return Sleep(ctx, d)
}

// Holding returns a context in which [Pause] keeps the batch's slot. Use it while a batch function
// holds something that other batches need. Suppose that a batch pauses with the pool's last connection.
// The batch that gets its slot waits for that connection, and the first batch then waits for a slot, so
// neither can go on.
//
// Also use Holding if the batch function runs a pipeline of package projected inside a transaction. The
// ferry then answers no caller before the batch function has returned, and no update of a view outlives
// the batch.
func Holding(ctx context.Context) context.Context {
	return context.WithValue(ctx, SlotKey{}, nil)
}
