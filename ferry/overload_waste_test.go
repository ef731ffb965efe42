package ferry_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/lanedefaults"
	"github.com/goferry/goferry/internal/testenv/traffic"
	"github.com/goferry/goferry/schedule"
)

type slowDown struct{ error }

func (slowDown) RetryAfter() time.Duration { return time.Second }

// Each call makes three attempts, which all fail with the same error.
func TestWasteIsReported_ThrottledAttemptsAreCounted(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		err  error
		want int
	}{
		"refused":         {errTooManyRequests, 3},
		"asks for delay":  {slowDown{errBoom}, 3},
		"conflict":        {&backends.Error{Class: backends.ErrConflict}, 0},
		"unknown outcome": {&backends.Error{Class: backends.ErrUnknown}, 0},
		"permanent":       {&backends.Error{Class: backends.ErrRefused, Err: backends.ErrTooLarge}, 0},
		"timeout":         {&backends.Error{Class: backends.ErrRefused, Err: context.DeadlineExceeded}, 0},
	}
	for name, tt := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			var ended ferry.Batch
			observer := ferry.Observer{BatchEnded: func(_ context.Context, b ferry.Batch, _ error) { ended = b }}
			lanes := ferry.PerKey(ferry.Config{Observer: observer, Values: ferry.NoValues}, keyOf, func(ctx context.Context, _ string, _ []string) ([]string, error) {
				return schedule.Retry(ctx, schedule.Recurs(2), func(context.Context) ([]string, error) { return nil, tt.err })
			})

			_, err := lanes.Submit(t.Context(), "a1")
			assert.Must(t, lanes.Close(t.Context()))
			if !errors.Is(err, tt.err) || ended.Throttled != tt.want {
				t.Errorf("got %v and %d throttled attempts, want %d", err, ended.Throttled, tt.want)
			}
		})
	}
}

// A batch ends every second for 35 s, which makes three whole periods.
func TestWasteIsReported_OnlyIfItPrevails(t *testing.T) {
	t.Parallel()
	const (
		throttled = `msg="wasted work: most attempts are throttled" throttled=12 succeeded=6 advice="if the store has a quota, put a rate limiter`
		queued    = `abandoned=36 inputs=60 key=k wait=4s took=1s advice="inputs wait too long in the queue: lower MaxQueuedPerKey, and use Overflow Reject rather than Wait"`
		slow      = `abandoned=36 inputs=60 key=k wait=0s took=1s advice="batches take too long: lower MaxInFlight and MaxQueuedPerKey, and use Overflow Reject rather than Wait"`
	)
	tests := map[string]struct {
		batch ferry.Batch
		err   error
		want  string
	}{
		"healthy":            {ferry.Batch{Size: 10}, nil, ""},
		"half are throttled": {ferry.Batch{Size: 10, Throttled: 1}, nil, ""},
		"most are throttled": {ferry.Batch{Size: 10, Throttled: 2}, nil, throttled},
		"an outage":          {ferry.Batch{Size: 10, Throttled: 20, Abandoned: 10}, errBoom, ""},
		"half have left":     {ferry.Batch{Size: 10, Abandoned: 5}, nil, ""},
		"a long queue":       {ferry.Batch{Size: 10, Abandoned: 6, Wait: 4 * time.Second}, nil, queued},
		"slow batches":       {ferry.Batch{Size: 10, Abandoned: 6}, nil, slow},
	}
	for name, tt := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			var log logged
			observer := ferry.LogObserver(log.logger())
			for range 35 {
				tt.batch.Key, tt.batch.Start = "k", time.Now()
				time.Sleep(time.Second)
				observer.BatchEnded(t.Context(), tt.batch, tt.err)
			}

			got, want := strings.Count(log.String(), "wasted work"), 0
			if tt.want != "" {
				want = 3
			}
			if got != want || !strings.Contains(log.String(), tt.want) {
				t.Errorf("got\n%swant %d records with %s", log.String(), want, tt.want)
			}
		})
	}
}

// The load stays far below the store's capacity, while the store or a part of it is down.
func TestWasteIsReported_AnOutageGetsNoAdvice(t *testing.T) {
	t.Parallel()
	between := func(from, until time.Duration) func(string, int, time.Duration) bool {
		return func(_ string, _ int, age time.Duration) bool { return from <= age && age < until }
	}
	tests := map[string]func(request string, key int, age time.Duration) bool{
		"a restart":            between(3*time.Second, 5*time.Second),
		"a long restart":       between(3*time.Second, 15*time.Second),
		"a shard":              func(_ string, key int, _ time.Duration) bool { return key%4 == 0 },
		"most shards":          func(_ string, key int, _ time.Duration) bool { return key%4 != 0 },
		"a shard that returns": func(_ string, key int, age time.Duration) bool { return key%2 == 0 && age < 20*time.Second },
		"a shard, and a restart": func(_ string, key int, age time.Duration) bool {
			return key%4 == 0 || age/time.Second == 3
		},
		"read-only after a restart": func(request string, _ int, age time.Duration) bool {
			return age/time.Second == 3 || age > 3*time.Second && request == "commit"
		},
	}
	for name, isDown := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			steady := traffic.Load{Capacity: 10, Base: 1, Spike: 1, SpikeLasts: time.Second, Keys: traffic.ManyKeys, Callers: traffic.WithDeadlines}

			_, warnings := overload{Store: scarcity{Latency: 5 * ms, IsDown: isDown}, Load: steady}.run()

			assert.EqualSlices(t, warnings, nil)
		})
	}
}

// A store hangs for 24 s, and then answers the calls of callers that have left long ago.
func TestWasteIsReported_AStoreThatHasHungGetsNoAdvice(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var log logged
		back := time.Now().Add(24 * time.Second)
		cfg := ferry.Config{MaxInFlight: 256, Observer: ferry.LogObserver(log.logger())}
		lanes := ferry.PerKey(lanedefaults.ForAnyStore(cfg), func(id int) int { return id }, func(_ context.Context, _ int, inputs []int) ([]int, error) {
			time.Sleep(time.Until(back))
			return inputs, nil
		})

		steady := traffic.Load{Capacity: 10, Base: 1, Spike: 1, SpikeLasts: time.Second, Keys: 1, Callers: traffic.HangingUp}
		steady.Run(func(ctx context.Context, _, id int) error { return assert.Err(lanes.Submit(ctx, id)) })

		assert.Must(t, lanes.Close(t.Context()))
		assert.Equal(t, log.String(), "")
	})
}

// The store serves every third read and no commit, as under a quota that the reads have used up.
func TestWasteIsReported_AQuotaIsReportedAlthoughNoBatchSucceeds(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var reads atomic.Int64
		isThrottled := func(request string, _ int, _ time.Duration) bool { return request == "commit" || reads.Add(1)%3 != 0 }
		steady := traffic.Load{Capacity: 2, Base: 1, Spike: 1, SpikeLasts: time.Second, Keys: traffic.ManyKeys, Callers: traffic.Patient}

		_, warnings := overload{Store: scarcity{IsDown: isThrottled}, Load: steady}.run()

		assert.Equal(t, len(warnings), 3)
		assert.Equal(t, strings.Count(strings.Join(warnings, "\n"), "succeeded=0 advice=\"if the store has a quota"), 3)
	})
}

// The first batch begins a period. The others end in its second half, and a healthy one ends it.
func TestWasteIsReported_Thresholds(t *testing.T) {
	t.Parallel()
	throttled := func(batches, attempts int) []ferry.Batch {
		return slices.Repeat([]ferry.Batch{{Size: 1, Throttled: attempts}}, batches)
	}
	abandoned := func(batches int, wait time.Duration) []ferry.Batch {
		return slices.Repeat([]ferry.Batch{{Key: "late", Size: 1, Abandoned: 1, Wait: wait}}, batches)
	}
	tests := map[string]struct {
		batches []ferry.Batch
		want    string
	}{
		"ten attempts":          {throttled(2, 5), "throttled=10 succeeded=3"},
		"nine attempts":         {throttled(3, 3), ""},
		"one more than succeed": {append(throttled(10, 1), throttled(1, 3)...), "throttled=13 succeeded=12"},
		"as many as succeed":    {append(throttled(10, 1), throttled(1, 2)...), ""},
		"half were throttled":   {append(throttled(2, 10), throttled(1, 0)...), ""},
		"ten inputs":            {abandoned(10, 2*time.Second), `abandoned=10 inputs=11 key=late wait=2s took=1s advice="batches take too long`},
		"ten inputs, queued":    {abandoned(10, 2*time.Second+1), "inputs wait too long in the queue"},
		"nine inputs":           {abandoned(9, 0), ""},
	}
	for name, tt := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			var log logged
			observer := ferry.LogObserver(log.logger())
			end := func(b ferry.Batch) {
				b.Start = time.Now().Add(-time.Second)
				observer.BatchEnded(t.Context(), b, nil)
			}

			end(ferry.Batch{Size: 1, Abandoned: tt.batches[0].Abandoned, Throttled: min(tt.batches[0].Throttled, 1)})
			time.Sleep(5 * time.Second)
			for _, b := range tt.batches {
				end(b)
			}
			time.Sleep(5 * time.Second)
			end(ferry.Batch{Size: 1})

			if got := log.String(); !strings.Contains(got, tt.want) || tt.want == "" && got != "" {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}
