package schedule_test

import (
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/schedule"
)

// Jitter spreads the wait that an error asks for, and only upwards.
func TestRetryHints_JitterSpreadsTheWaitOfAnError(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	quick := schedule.Spaced(10 * ms)
	triple := func(delay time.Duration) time.Duration { return 3 * delay }

	tests := []struct {
		name              string
		schedule          schedule.Schedule
		asked             time.Duration
		shortest, longest time.Duration
	}{
		{"a short wait", quick.Jittered(), 100 * ms, 100 * ms, 140 * ms},
		{"a long wait", quick.Jittered(), time.Hour, time.Hour, time.Hour + 400*ms},
		{"factors below one", quick.JitteredBetween(0.5, 1), time.Second, time.Second, 1500 * ms},
		{"a cap after the jitter", quick.Jittered().Capped(ms), time.Second, time.Second, 1400 * ms},
		{"a factor after the jitter", quick.Jittered().Delayed(triple), time.Second, time.Second, 1400 * ms},
		{"a count after the jitter", quick.Jittered().And(schedule.Once()), time.Second, time.Second, 1400 * ms},
		{"near the schedule's end", quick.Jittered().Within(1100 * ms), time.Second, time.Second, 1100 * ms},
		{"a longer delay of the schedule", schedule.Spaced(10 * time.Second).Jittered(), time.Second, 8 * time.Second, 12 * time.Second},
		{"no jitter", quick, time.Second, time.Second, time.Second},
		{"the longest wait", quick.Jittered(), math.MaxInt64, math.MaxInt64, math.MaxInt64},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			delays := make([]time.Duration, 2000)
			for i := range delays {
				delays[i], _ = tt.schedule.Start().Next(later(tt.asked))
			}

			shortest, longest := slices.Min(delays), slices.Max(delays)
			isWithin := shortest >= tt.shortest && longest <= tt.longest
			isSpread := longest-shortest >= (tt.longest-tt.shortest)/10*9
			if !isWithin || !isSpread {
				t.Errorf("got delays from %v to %v, want them spread from %v to %v", shortest, longest, tt.shortest, tt.longest)
			}
		})
	}
}

func TestTheSpreadOfOneStepDoesNotReachTheNext(t *testing.T) {
	t.Parallel()
	run := schedule.Once().Jittered().Then(schedule.Forever()).Start()
	run.Next(later(time.Second))

	delay, _ := run.Next(later(time.Second))
	assert.Equal(t, delay, time.Second)
}

// The store takes ten requests in each 10 ms, and asks the others to return in a second. Without the spread, each second
// would let only ten calls through.
func TestAThrottledBurstDoesNotReturnAsABurst(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var mu sync.Mutex
		taken := map[time.Time]int{}
		request := func(context.Context) (struct{}, error) {
			mu.Lock()
			defer mu.Unlock()

			window := time.Now().Truncate(10 * time.Millisecond)
			taken[window]++
			if taken[window] > 10 {
				return struct{}{}, later(time.Second)
			}
			return struct{}{}, nil
		}

		retry := schedule.Exponential(10 * time.Millisecond).Capped(200 * time.Millisecond).Jittered().And(schedule.Recurs(10))
		var failed atomic.Int64
		var calls sync.WaitGroup
		for range 200 {
			calls.Go(func() {
				if _, err := schedule.Retry(t.Context(), retry, request); err != nil {
					failed.Add(1)
				}
			})
		}
		calls.Wait()
		assert.Equal(t, failed.Load(), 0)
	})
}
