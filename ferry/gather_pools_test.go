package ferry_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/schedule"
)

// These tests run whole programs on one key, in virtual time. All their random numbers are seeded.

// program is a pool of workers and a stream of independent callers.
type program struct {
	cfg   ferry.Config
	store func(ctx context.Context, random *rand.Rand, inputs int) error

	workers int
	think   time.Duration // The mean pause of a worker between two inputs.
	gap     time.Duration // The mean time between two independent callers. If it is zero, there are none.

	workersTimeout, othersTimeout time.Duration // Zero means none.
}

// programTime is how long a program submits inputs.
const programTime = 30 * time.Second

// callers counts the results of one kind of callers.
type callers struct{ served, failed, waited atomic.Int64 }

// run returns the results of the workers and of the independent callers.
func (p program) run(t *testing.T) (workers, others *callers) {
	workers, others = new(callers), new(callers)

	synctest.Test(t, func(t *testing.T) {
		random := rand.New(rand.NewPCG(1, 0))
		lanes := openPerKey(t, p.cfg, func(int) int { return 0 }, func(ctx context.Context, _ int, inputs []int) ([]int, error) {
			return inputs, p.store(ctx, random, len(inputs))
		})

		end := time.Now().Add(programTime)
		var running sync.WaitGroup
		defer running.Wait()

		for worker := range uint64(p.workers) {
			running.Go(func() {
				random := rand.New(rand.NewPCG(2, worker))
				for sleepAbout(random, 50*time.Millisecond); time.Now().Before(end); sleepAbout(random, p.think) {
					workers.submit(lanes, p.workersTimeout)
				}
			})
		}

		arrivals := rand.New(rand.NewPCG(3, 0))
		for p.gap > 0 && time.Now().Before(end) {
			sleepAbout(arrivals, p.gap)
			running.Go(func() { others.submit(lanes, p.othersTimeout) })
		}
	})
	return workers, others
}

func (c *callers) submit(lanes *ferry.Ferry[int, int, int], timeout time.Duration) {
	if timeout == 0 {
		timeout = time.Hour
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()

	start := time.Now()
	if _, err := lanes.Submit(ctx, 0); err != nil {
		c.failed.Add(1)
		return
	}
	c.served.Add(1)
	c.waited.Add(int64(time.Since(start)))
}

func (c *callers) meanWait() float64 { return float64(c.waited.Load()) / float64(c.served.Load()) }

// sleepAbout sleeps for an exponentially distributed time. Even with a mean of zero, the next batch can start meanwhile.
func sleepAbout(random *rand.Rand, mean time.Duration) {
	time.Sleep(time.Microsecond + time.Duration(random.ExpFloat64()*float64(mean)))
}

// steadyCall is the mean duration of a call of [steadyStore].
const steadyCall = 100 * time.Millisecond

// steadyStore returns a store whose time does not depend on the batch, and varies by the given fraction.
func steadyStore(variation float64) func(context.Context, *rand.Rand, int) error {
	return func(ctx context.Context, random *rand.Rand, _ int) error {
		factor := 1 + variation*(2*random.Float64()-1)
		return schedule.Sleep(ctx, time.Duration(factor*float64(steadyCall)))
	}
}

// storeBySize returns a store that takes 116 ms for 16 inputs and 212 ms for 32, and gives up after limit.
func storeBySize(limit time.Duration) func(context.Context, *rand.Rand, int) error {
	return func(ctx context.Context, _ *rand.Rand, inputs int) error {
		takes := time.Duration(20+6*inputs) * time.Millisecond
		if err := schedule.Sleep(ctx, min(takes, limit)); err != nil || takes <= limit {
			return err
		}
		return errors.New("statement timeout")
	}
}

var gathers = ferry.Config{GatherBelow: time.Hour}

// A worker has one input at a time, so the limit is one input for each worker and call.
func TestGathering_APoolFillsItsBatches(t *testing.T) {
	t.Parallel()
	tests := []struct {
		program
		atLeast, atMost float64
	}{
		{program{workers: 64}, 0.45, 0.55},
		{program{workers: 2, cfg: gathers}, 0.95, 1.05},
		{program{workers: 64, cfg: gathers}, 0.95, 1.05},
		{program{workers: 256, cfg: gathers}, 0.95, 1.05},
		{program{workers: 64, cfg: gathers, think: time.Millisecond}, 0.9, 1.05},
		{program{workers: 64, cfg: gathers, gap: steadyCall / 10}, 0.85, 1.05},
	}
	for i, tt := range tests {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			tt.store = steadyStore(0.3)
			workers, _ := tt.run(t)

			share := float64(workers.served.Load()) / float64(tt.workers*int(programTime/steadyCall))
			if share < tt.atLeast || share > tt.atMost {
				t.Errorf("%d workers have %.2f of the limit, want %v to %v", tt.workers, share, tt.atLeast, tt.atMost)
			}
		})
	}
}

func TestGathering_OtherProgramsLoseNothing(t *testing.T) {
	t.Parallel()
	tests := map[string]program{
		"one independent caller per call": {gap: steadyCall},
		"fifty of them":                   {gap: steadyCall / 50},
		"one worker":                      {workers: 1},
		"more workers than two batches":   {workers: 600},
		"workers who pause for a call":    {workers: 64, think: steadyCall},
	}
	for name, p := range tests {
		t.Run(name, func(t *testing.T) {
			meanWait := func(cfg ferry.Config) float64 {
				p.cfg, p.store = cfg, steadyStore(0.3)
				workers, others := p.run(t)
				if p.workers > 0 {
					return workers.meanWait()
				}
				return others.meanWait()
			}

			if ratio := meanWait(gathers) / meanWait(ferry.Config{}); math.Abs(ratio-1) > 0.02 {
				t.Errorf("callers wait %.3f times as long with GatherBelow, want no change", ratio)
			}
		})
	}
}

// No call of these programs fails without GatherBelow, but each is close to a limit.
func TestGathering_FailsNoCallerOfAHealthyProgram(t *testing.T) {
	t.Parallel()
	const (
		think    = 4 * time.Millisecond
		twoCalls = 2*steadyCall + 8*time.Millisecond
	)

	tests := map[string]program{
		"a gathered batch would outgrow BatchTimeout": {
			cfg:   ferry.Config{GatherBelow: time.Hour, BatchTimeout: 180 * time.Millisecond},
			store: storeBySize(time.Hour), workers: 32, think: think,
		},
		"it would outgrow the store's limit, and GatherBelow is half of that": {
			cfg:   ferry.Config{GatherBelow: 90 * time.Millisecond},
			store: storeBySize(180 * time.Millisecond), workers: 32, think: think,
		},
		"the workers have time for two calls": {
			cfg: gathers, store: steadyStore(0.01), workers: 16, think: think, workersTimeout: twoCalls,
		},
		"other callers have time for two calls": {
			cfg: gathers, store: steadyStore(0.01), workers: 16, think: think, gap: 30 * time.Millisecond, othersTimeout: twoCalls,
		},
	}
	for name, p := range tests {
		t.Run(name, func(t *testing.T) {
			workers, others := p.run(t)

			assert.Equal(t, workers.failed.Load()+others.failed.Load(), 0)
			assert.Equal(t, workers.served.Load() > 1000, true)
		})
	}
}

// The inputs that backpressure admits must not pass for callers that have come back.
func TestGathering_ALoneImportDoesNotWaitForItself(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		cfg := ferry.Config{GatherBelow: time.Hour, MaxQueuedPerKey: 256, Overflow: ferry.Wait}
		lanes := openPerKey(t, cfg, func(int) int { return 0 }, func(_ context.Context, _ int, inputs []int) ([]int, error) {
			time.Sleep(time.Second)
			return inputs, nil
		})

		start := time.Now()
		_, errs := lanes.SubmitInOrder(t.Context(), make([]int, 2000))

		assert.NoError(t, errors.Join(errs...))
		assert.Equal(t, time.Since(start)%time.Second, 0)
	})
}
