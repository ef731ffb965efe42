package ferry_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/schedule"
)

// This file runs the worked examples of the godoc and of docs/lanes.md, in virtual time. If a number changes here,
// change it there too.

func ownKey(input int) int { return input }

// taking returns a batch function that echoes its inputs after d.
func taking(d time.Duration) func(context.Context, int, []int) ([]int, error) {
	return func(ctx context.Context, _ int, inputs []int) ([]int, error) {
		return inputs, schedule.Sleep(ctx, d)
	}
}

// submitLater submits input in the background, and returns once the input is queued or in a batch.
func submitLater(t *testing.T, lanes *ferry.Ferry[int, int, int], input int) {
	go func() { _, _ = lanes.Submit(t.Context(), input) }()
	synctest.Wait()
}

// timeOfSubmit returns how long input takes to succeed.
func timeOfSubmit(t *testing.T, lanes *ferry.Ferry[int, int, int], input int) time.Duration {
	t.Helper()

	began := time.Now()
	_, err := lanes.Submit(t.Context(), input)
	assert.NoError(t, err)
	return time.Since(began)
}

// "How batches form" in the package comment, and Config.Linger.
func TestWorkedTimelines(t *testing.T) {
	t.Parallel()

	tests := map[string]struct {
		linger   time.Duration
		arrivals []time.Duration
		want     []string // the start and the inputs of each batch
	}{
		"an idle key":            {0, []time.Duration{0, 2 * ms, 2 * ms, 2 * ms}, []string{"0s [0]", "10ms [1 2 3]"}},
		"a linger":               {50 * ms, []time.Duration{0, 20 * ms, 40 * ms}, []string{"50ms [0 1 2]"}},
		"a linger after a batch": {50 * ms, []time.Duration{0, 55 * ms}, []string{"50ms [0]", "110ms [1]"}},
	}
	for name, test := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			began := time.Now()
			batches := make(chan string, len(test.arrivals))
			write := func(ctx context.Context, _ int, inputs []int) ([]int, error) {
				batches <- fmt.Sprint(time.Since(began), inputs)
				return inputs, schedule.Sleep(ctx, 10*ms)
			}
			lanes := openPerKey(t, ferry.Config{Linger: test.linger}, inOneGroup, write)

			for input, arrival := range test.arrivals {
				time.Sleep(arrival - time.Since(began))
				submitLater(t, lanes, input)
			}
			time.Sleep(time.Second)

			var got []string
			for range len(batches) {
				got = append(got, <-batches)
			}
			assert.EqualSlices(t, got, test.want)
		})
	}
}

// "Errors and timeouts" in the package comment. The first try is stored only after its caller has stopped waiting.
func TestWorkedRetryAfterATimeout(t *testing.T) {
	t.Parallel()

	tests := map[string]struct {
		knowsIDs    bool
		wantBalance int
	}{
		"with IDs":    {true, 5},
		"without IDs": {false, 10},
	}
	for name, test := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			var booked []int
			book := func(_ context.Context, _ int, ids []int) ([]int, error) {
				if len(booked) == 0 {
					time.Sleep(6 * time.Second)
				}
				if !test.knowsIDs || !slices.Contains(booked, ids[0]) {
					booked = append(booked, ids[0])
				}
				return []int{5 * len(booked)}, nil
			}
			lanes := openPerKey(t, ferry.Config{}, inOneGroup, book)

			tries := 0
			balance, err := schedule.Retry(t.Context(), schedule.Exponential(5*ms).Capped(time.Second).Jittered(),
				func(ctx context.Context) (int, error) {
					tries++

					ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
					defer cancel()
					return lanes.Submit(ctx, 1)
				})

			assert.NoError(t, err)
			assert.Equal(t, tries, 2)
			assert.Equal(t, balance, test.wantBalance)
		})
	}
}

// batchesOfASplit returns the number of batches that 100 inputs take, if the store refuses every batch with a bad input.
func batchesOfASplit(t *testing.T, isBad func(int) bool, namesCulprit bool) (batches int) {
	write := func(_ context.Context, _ int, inputs []int) ([]int, error) {
		batches++

		culprit := slices.IndexFunc(inputs, isBad)
		switch {
		case culprit < 0:
			return inputs, nil
		case namesCulprit:
			return nil, &divisible{culprit: culprit}
		}
		return nil, &divisible{culprit: -1}
	}

	lanes := openPerKey(t, ferry.Config{Linger: ms}, inOneGroup, write)
	_, errs := lanes.SubmitAll(t.Context(), upTo(100))
	for input, err := range errs {
		assert.Equal(t, err != nil, isBad(input))
	}
	return batches
}

// "One bad input" in the package comment, and "Failing single inputs" in docs/lanes.md.
func TestWorkedCostOfASplit(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var byHalves, byCulprit []int
		for bad := range 100 {
			isBad := func(input int) bool { return input == bad }
			byHalves = append(byHalves, batchesOfASplit(t, isBad, false))
			byCulprit = append(byCulprit, batchesOfASplit(t, isBad, true))
		}

		assert.Equal(t, slices.Max(byHalves), 15)
		assert.Equal(t, slices.Max(byCulprit), 4)
		assert.Equal(t, batchesOfASplit(t, func(int) bool { return true }, false), 199)
	})
}

// "Stuck keys" in the package comment and in docs/lanes.md. The only slot is taken by a key that retries for 3 s.
func TestWorkedRetriesThatKeepTheSlot(t *testing.T) {
	t.Parallel()

	tests := map[string]struct {
		retry    func(context.Context, schedule.Schedule, func(context.Context) (int, error)) (int, error)
		wantWait time.Duration
	}{
		"Retry":         {schedule.Retry[int], 3 * time.Second},
		"RetryFailures": {schedule.RetryFailures[error, int], 0},
	}
	for name, test := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			const failing, healthy = 0, 1

			write := func(ctx context.Context, key int, inputs []int) ([]int, error) {
				if key == healthy {
					return inputs, nil
				}
				threeRetries := schedule.Spaced(time.Second).And(schedule.Recurs(3))
				_, err := test.retry(ctx, threeRetries, func(context.Context) (int, error) { return 0, errOutage })
				return nil, err
			}
			lanes := openPerKey(t, ferry.Config{MaxInFlight: 1}, ownKey, write)

			submitLater(t, lanes, failing)
			assert.Equal(t, timeOfSubmit(t, lanes, healthy), test.wantWait)
		})
	}
}

// Config.StallAfter, and "Stuck keys" in docs/lanes.md.
func TestStalledCalls_NeedFourTimesTheLatestBatch(t *testing.T) {
	t.Parallel()

	tests := map[string]struct {
		slots, stuckKeys int
		usual            time.Duration // the duration of a healthy batch
		wantWait         time.Duration // until a healthy key gets a slot
	}{
		"one key on a fast store":    {1, 1, 5 * ms, 250 * ms},
		"one key on a slow store":    {1, 1, time.Second, 4 * time.Second},
		"1,000 keys on a fast store": {256, 1000, 5 * ms, 750 * ms},
		"1,000 keys on a slow store": {256, 1000, time.Second, 12 * time.Second},
	}
	for name, test := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			const healthy = -1

			write := func(ctx context.Context, key int, inputs []int) ([]int, error) {
				if key == healthy {
					return inputs, schedule.Sleep(ctx, test.usual)
				}
				return inputs, schedule.Sleep(ctx, time.Hour)
			}
			lanes := openPerKey(t, ferry.Config{MaxInFlight: test.slots, StallAfter: 250 * ms}, ownKey, write)
			assert.Equal(t, timeOfSubmit(t, lanes, healthy), test.usual)

			go lanes.SubmitAll(t.Context(), upTo(test.stuckKeys))
			synctest.Wait()

			assert.Equal(t, timeOfSubmit(t, lanes, healthy), test.wantWait+test.usual)
		})
	}
}

// slowingStore records the most reads that it has had at once.
type slowingStore struct {
	latency time.Duration

	mu            sync.Mutex
	running, most int // guarded by mu
}

func (s *slowingStore) read(ctx context.Context, _ int) (int, error) {
	s.addReads(1)
	defer s.addReads(-1)

	return 0, schedule.Sleep(ctx, s.latency)
}

func (s *slowingStore) addReads(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.running += n
	s.most = max(s.most, s.running)
}

func (*slowingStore) write(_ context.Context, _, _, next int) (int, error) { return next, nil }

// Config.StallAfter. The slots are freed seven times before the first slow read returns.
func TestStalledCalls_AStoreThatTurnsSlowGetsABurstOfReads(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		changeNothing := func(record, _ int) (int, int, bool) { return record, record, false }
		pipeline := fold.New[error](ownKey, (*slowingStore).read, changeNothing, (*slowingStore).write, schedule.Stop())

		store := &slowingStore{latency: 5 * ms}
		lanes := openPerKey(t, ferry.Config{MaxInFlight: 64, StallAfter: 250 * ms}, ownKey, pipeline.Provide(store).Call)
		assert.Equal(t, timeOfSubmit(t, lanes, 0), 5*ms)

		store.latency = 1900 * ms
		_, errs := lanes.SubmitAll(t.Context(), upTo(2000))

		assert.NoError(t, errors.Join(errs...))
		assert.Equal(t, store.most, 512)
	})
}

// Config.MaxQueuedPerKey. The key finishes one batch of 256 inputs a second.
func TestWorkedTimeToClearAKeysQueue(t *testing.T) {
	t.Parallel()

	tests := map[string]struct {
		limit, wantQueued int
		wantTime          time.Duration
	}{
		"the default": {0, 4096, 16 * time.Second},
		"512":         {512, 512, 2 * time.Second},
	}
	for name, test := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			lanes := openPerKey(t, ferry.Config{MaxQueuedPerKey: test.limit}, inOneGroup, taking(time.Second))
			submitLater(t, lanes, 0)

			go lanes.SubmitAll(t.Context(), upTo(5000))
			synctest.Wait()
			assert.Equal(t, lanes.Stats().Queued, test.wantQueued)

			time.Sleep(time.Second) // The running batch returns.
			began := time.Now()
			assert.NoError(t, lanes.Flush(t.Context()))
			assert.Equal(t, time.Since(began), test.wantTime)
		})
	}
}

// Config.MaxQueuedPerKey. Without a key, only MaxQueued limits the queue by default.
func TestWorkedQueueWithoutKeys(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		config := ferry.Config{MaxQueued: 100, Values: ferry.NoValues}

		writes := openKeyless(t, config, func(_ context.Context, inputs []int) ([]int, error) { return inputs, nil })
		_, errs := writes.SubmitAll(t.Context(), upTo(101))
		assert.NoError(t, errors.Join(errs[:100]...))
		assert.ErrorIs(t, errs[100], ferry.ErrOverloaded)

		reads := ferry.Lookup(config, func(context.Context, []int) (map[int]int, error) { return map[int]int{}, nil })
		closeAtEnd(t, reads.Close)
		_, errs = reads.SubmitAll(t.Context(), upTo(101))
		assert.NoError(t, errors.Join(errs[:100]...))
		assert.ErrorIs(t, errs[100], ferry.ErrOverloaded)
	})
}

// Config.MaxQueued and Config.MaxQueuedPerKey. One key floods a queue of 100, and then a quiet key submits.
func TestWorkedReserveOfTheQueue(t *testing.T) {
	t.Parallel()

	tests := map[string]struct {
		perKey, wantFree int
	}{
		"three quarters": {75, 25},
		"above that":     {90, 10},
		"all of it":      {100, 0},
	}
	for name, test := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			const flooded, quiet = 0, 1

			lanes := openPerKey(t, ferry.Config{MaxQueued: 100, MaxQueuedPerKey: test.perKey}, ownKey, taking(time.Second))
			submitLater(t, lanes, flooded)

			go lanes.SubmitAll(t.Context(), slices.Repeat([]int{flooded}, 200))
			synctest.Wait()
			assert.Equal(t, 100-lanes.Stats().Queued, test.wantFree)

			_, err := lanes.Submit(t.Context(), quiet)
			assert.Equal(t, errors.Is(err, ferry.ErrOverloaded), test.wantFree == 0)
		})
	}
}

// Config.GatherBelow. Each of 64 workers submits again a millisecond after it is answered.
func TestWorkedPoolOfWorkers(t *testing.T) {
	t.Parallel()

	tests := map[string]struct {
		gatherBelow time.Duration
		wantInputs  int // in the last two batches together
	}{
		"two groups alternate": {0, 64},
		"all share each batch": {250 * ms, 2 * 64},
	}
	for name, test := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			end := time.Now().Add(3 * time.Second)

			var sizes []int
			write := func(ctx context.Context, _ int, inputs []int) ([]int, error) {
				if time.Until(end) > time.Second { // Later batches lack the workers that have stopped.
					sizes = append(sizes, len(inputs))
				}
				return inputs, schedule.Sleep(ctx, 100*ms)
			}
			lanes := openPerKey(t, ferry.Config{GatherBelow: test.gatherBelow}, inOneGroup, write)

			var workers sync.WaitGroup
			for worker := range 64 {
				workers.Go(func() {
					for time.Now().Before(end) {
						timeOfSubmit(t, lanes, worker)
						time.Sleep(ms)
					}
				})
			}
			workers.Wait()

			last := len(sizes) - 1
			assert.Equal(t, sizes[last-1]+sizes[last], test.wantInputs)
		})
	}
}

// Ferry.CountDistinct. A thousand queued callers ask for the same ten users.
func TestWorkedBatchesOfDuplicates(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var batches atomic.Int64
		getUsers := func(context.Context, []int) (map[int]int, error) {
			batches.Add(1)
			return map[int]int{}, nil
		}
		config := ferry.Config{Values: ferry.NoValues}
		users := slices.Repeat(upTo(10), 100)

		plain := ferry.Lookup(config, getUsers)
		closeAtEnd(t, plain.Close)
		plain.SubmitAll(t.Context(), users)
		assert.Equal(t, batches.Swap(0), 4)

		distinct := ferry.Lookup(config, getUsers).CountDistinct()
		closeAtEnd(t, distinct.Close)
		distinct.SubmitAll(t.Context(), users)
		assert.Equal(t, batches.Load(), 1)
	})
}
