package peer

import (
	"context"
	"sync/atomic"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/store/lanedefaults"
)

// ferried is goferry as in a service: with its default bounds and with an observer.
type ferried struct {
	*ferry.Ferry[string, Entry, Entry]
	batches atomic.Int64
}

func newFerry(call Call, inFlight int) Carrier {
	f := &ferried{}
	if inFlight == 0 {
		inFlight = -1 // No bound, as for the peers. 0 would mean the default of 64.
	}
	cfg := ferry.Config{
		MaxBatch:    maxBatch,
		MaxInFlight: inFlight,
		Observer: ferry.Observer{BatchEnded: func(context.Context, ferry.Batch, error) {
			f.batches.Add(1)
		}},
	}
	f.Ferry = ferry.PerKey(lanedefaults.ForAnyStore(cfg), func(e Entry) string { return e.Key }, call)
	return f
}

func (f *ferried) Close() {
	// It cannot fail, because nothing is submitted any more.
	_ = f.Ferry.Close(context.Background())
}
