package projected_test

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/schedule"
)

// With StallAfter, a call leaves its slow view when a queued caller has a fifth of its time left. The lane must not then
// spend that time waiting for a pool's workers.
func TestGatheringLeavesACallerTheTimeThatStallAfterHasSaved(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		slowView := func(ctx context.Context, _ int) error { return schedule.Sleep(ctx, 1500*time.Millisecond) }
		f := lanesOf(t, ferry.Config{GatherBelow: time.Hour}, 1, viewCall(slowView))

		var running sync.WaitGroup
		defer running.Wait()

		end := time.Now().Add(10 * time.Minute)
		repeat := func(input int, meanPause time.Duration, do func()) {
			random := rand.New(rand.NewPCG(1, uint64(input)))
			running.Go(func() {
				for time.Now().Before(end) {
					time.Sleep(time.Duration(random.ExpFloat64() * float64(meanPause)))
					do()
				}
			})
		}
		submit := func(input int, timeout time.Duration) {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			assert.NoError(t, assert.Err(f.Submit(ctx, input)))
		}

		for worker := range 8 {
			repeat(worker, 2*time.Millisecond, func() { submit(worker, time.Hour) })
		}
		repeat(8, time.Second, func() { running.Go(func() { submit(8, time.Hour) }) })
		repeat(9, 10*time.Second, func() { submit(9, 500*time.Millisecond) })
	})
}
