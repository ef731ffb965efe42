package schedule

import (
	"context"
	"time"
)

// Slot is the right of a call to be out, of which there is a limited number. The context of a call
// has it under [SlotKey]: those of a ferry's calls do. Its methods may be called concurrently.
type Slot interface {
	// Yield lets another call have the slot. If it returns an error the call keeps the slot, and
	// should not pause.
	Yield() error
	// Take blocks until the call has a slot again. When ctx ends it returns at once, without a
	// slot.
	Take(ctx context.Context)
}

// SlotKey is the key under which a context has its [Slot].
type SlotKey struct{}

// Pause is [Sleep] for a call that does nothing else meanwhile. If the call holds a slot of a ferry
// others may have it for that time, and Pause also blocks until it is the turn of the call to go
// on. The retries of folds and projections pause. Besides the errors of Sleep, Pause returns that
// of the slot, at once, if too many calls pause already.
//
// Do not pause in an operation of a store, because that is work and has to hold its slot. Do not
// pause while you hold anything that other calls wait for, such as a connection of a pool: see
// [Holding].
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

// Holding returns a context in which [Pause] keeps the slot. Use it for a call that holds something
// that others need to get on: if they had its slot meanwhile, all would wait for one another.
//
// Also use it for a call that is inside a transaction. A pipeline of package projected then lets its ferry
// acknowledge nothing before the batch function has returned, and leaves no projection running.
func Holding(ctx context.Context) context.Context {
	return context.WithValue(ctx, SlotKey{}, nil)
}
