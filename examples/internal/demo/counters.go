package demo

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/ferry"
)

// The hooks of the pipelines count these. They are package-level variables, as the pipelines are.
var (
	batches, batched, retries, visits atomic.Int64

	// Each write to the view counts in one of these.
	viewAccepted, viewThrottled, viewUnanswered, viewDown atomic.Int64
)

// resetCounters forgets the earlier runs of this process.
func resetCounters() {
	for _, counter := range []*atomic.Int64{&batches, &batched, &retries, &visits, &viewAccepted, &viewThrottled, &viewUnanswered, &viewDown} {
		counter.Store(0)
	}
}

// Lanes is how the examples bound their ferry, and count its batches.
var Lanes = ferry.Config{Values: ferry.NoValues, Observer: ferry.Observer{BatchEnded: func(_ context.Context, b ferry.Batch, _ error) {
	batches.Add(1)
	batched.Add(int64(b.Size))
}}}

// CountRetry counts a retry of the store: for schedule.Schedule.Tap.
func CountRetry(error, time.Duration) { retries.Add(1) }

// CountViewWrite is a hook for a [faults.Plan]. It counts each row or object that is sent to the view, by its fault.
func (o Options) CountViewWrite(event faults.Event) {
	if o.Witness != nil {
		o.Witness(event)
	}

	isViewWrite := event.Op == faults.Put || event.Op == faults.Project
	if !isViewWrite || event.Landed {
		return
	}

	switch {
	case event.Fault == nil:
		viewAccepted.Add(1)
	case errors.Is(event.Fault, faults.ErrThrottled):
		viewThrottled.Add(1)
	case errors.Is(event.Fault, faults.ErrDown):
		viewDown.Add(1)
	default:
		viewUnanswered.Add(1)
	}
}
