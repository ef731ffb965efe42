package service

import (
	"context"
	"time"

	"github.com/goferry/goferry/internal/base/fair"
)

const (
	// bulkSlots is the number of concurrency slots that all calls of SubmitAll on a service share.
	bulkSlots = 256
	// requestsPerSlot is how many requests of one key a slot covers. A larger batch takes several slots.
	requestsPerSlot = 16
	// maxSlowBulkSlots is the most slots that may be held beyond bulkSlots. A slot that is held for unusually long,
	// because its key hangs, stops counting towards bulkSlots.
	maxSlowBulkSlots = 16 * bulkSlots
	// bulkSlowAfter is how long a slot must be held, at least, before it stops counting towards bulkSlots.
	bulkSlowAfter = time.Second
	// defaultBulkBatch is the size of a batch of SubmitAll if Lanes.MaxBatch sets none.
	defaultBulkBatch = 256
)

// bulkLimit bounds the work that the calls of SubmitAll have in the lanes, and so the transactions that other
// callers must wait for.
//
// While a batch of a key is in the lanes, it holds concurrency slots in proportion to its size. Slots that are held for
// unusually long stop counting towards the limit, so that keys that hang do not block the other keys.
type bulkLimit struct {
	maxBatch int // the most requests of one key that are queued at once
	slots    *fair.Pool
	// collecting is a lock whose wait can be cancelled. A caller holds it while it collects its slots. Otherwise
	// several callers could each hold too few, and wait for one another.
	collecting chan struct{}
}

func newBulkLimit(maxBatch int) bulkLimit {
	if maxBatch <= 0 {
		maxBatch = defaultBulkBatch
	}
	return bulkLimit{
		maxBatch:   maxBatch,
		slots:      fair.NewPool(bulkSlots, maxSlowBulkSlots, bulkSlowAfter),
		collecting: make(chan struct{}, 1),
	}
}

// acquire waits for the concurrency slots that the next batch of a key needs. The parameter remaining is the number of
// requests that the key has yet to submit. Call release once.
//
// If ctx ends, acquire returns with the slots that it has so far. The lanes then report the error of ctx.
func (b bulkLimit) acquire(ctx context.Context, remaining int) (release func(succeeded bool)) {
	requests := min(remaining, b.maxBatch, bulkSlots*requestsPerSlot) // Never wait for more slots than there are.

	var held []*fair.Slot
	select {
	case b.collecting <- struct{}{}:
		for len(held)*requestsPerSlot < requests {
			slot, err := b.slots.Acquire(ctx)
			if err != nil {
				break
			}
			held = append(held, slot)
		}
		<-b.collecting
	case <-ctx.Done():
	}

	return func(succeeded bool) {
		for _, slot := range held {
			b.slots.Release(slot, succeeded)
		}
	}
}
