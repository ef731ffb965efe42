// Package gathertest finds out whether the lanes of an outbox or a service gather.
package gathertest

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
)

// Submit submits an input with this ID, always to the same key.
type Submit func(id string) error

// Gathers reports whether two workers who take turns ever come to share a batch, if each call takes callTime. open must
// use the settings that it is given, which are lanes with an observer. Gathers must be called in a bubble.
func Gathers(t *testing.T, lanes ferry.Config, callTime time.Duration, open func(ferry.Config) Submit) bool {
	t.Helper()

	largest := 0
	lanes.Observer.BatchStarted = func(ctx context.Context, b ferry.Batch) context.Context {
		largest = max(largest, b.Size)
		time.Sleep(callTime)
		return ctx
	}
	submit := open(lanes)

	var workers sync.WaitGroup
	for worker := range 2 {
		workers.Go(func() {
			for n := range 10 {
				assert.NoError(t, submit(fmt.Sprint(worker, "-", n)))
				time.Sleep(time.Microsecond) // In virtual time, the worker could otherwise overtake the next batch.
			}
		})
		time.Sleep(callTime / 2)
	}

	workers.Wait()
	return largest == 2
}
