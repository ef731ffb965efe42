package schedule_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/schedule"
)

// These tests put the breaker and the budget of example_policies_test.go into a pipeline whose store is down for ten seconds.
const (
	busyKeys     = 200 // Each gets one input a second.
	outageBegins = 3 * time.Second
	outageEnds   = 13 * time.Second
	inputsEnd    = 18 * time.Second
	interval     = 100 * time.Millisecond // in which requests are counted
)

func TestPoliciesSpareAStoreThatIsDown(t *testing.T) {
	t.Parallel()

	plain := endureOutage(t, nil, nil)
	withBreaker := endureOutage(t, &breaker{}, nil)
	withBudget := endureOutage(t, nil, &budget{})
	t.Logf("no policy %+v, circuit breaker %+v, retry budget %+v", plain, withBreaker, withBudget)

	// While the store is healthy, each input costs a read and a commit.
	for _, got := range []outageLoad{plain, withBreaker, withBudget} {
		if got.before < 2*busyKeys-5 || got.before > 2*busyKeys+5 {
			t.Errorf("before the outage: got %d requests a second, want about %d", got.before, 2*busyKeys)
		}
	}

	if plain.during <= plain.before {
		t.Errorf("without a policy: got %d requests a second during the outage, want more than the %d before", plain.during, plain.before)
	}
	if withBreaker.during > plain.during/100 || withBudget.during > plain.during/2 {
		t.Errorf("during the outage: got %d and %d requests a second, want at most 1 %% and 50 %% of %d",
			withBreaker.during, withBudget.during, plain.during)
	}
	if limit := plain.peakAfter * 2 / 3; withBreaker.peakAfter > limit || withBudget.peakAfter > limit {
		t.Errorf("after the outage: got peaks of %d and %d requests a second, want at most %d", withBreaker.peakAfter, withBudget.peakAfter, limit)
	}

	// The breaker only delays inputs, whereas the budget gives them up.
	assert.Equal(t, withBreaker.failedInputs, 0)
	assert.Equal(t, withBudget.failedInputs > 0, true)
}

func TestSuccessesRefillTheBudget(t *testing.T) {
	t.Parallel()
	retries := budget{spent: maxSpent}

	for range costOfRetry {
		assert.Equal(t, retries.spend(backends.ErrRefused), false)
		retries.record(nil)
	}
	assert.Equal(t, retries.spend(backends.ErrRefused), true)
	assert.Equal(t, retries.spend(backends.ErrRefused), false)

	assert.Equal(t, retries.spend(&backends.Error{Class: backends.ErrConflict}), true)
}

// outageLoad is what the store and the callers have seen.
type outageLoad struct {
	before, during, peakAfter int // requests a second
	failedInputs              int
}

type (
	numberStore  = backends.ViewStore[int, []int]
	numberRecord = backends.Record[[]int]
)

func addNumber(numbers []int, n int) (next []int, result int, changed bool) {
	if slices.Contains(numbers, n) {
		return numbers, n, false
	}
	return append(slices.Clip(numbers), n), n, true
}

// policedStore sends the requests of a store through a breaker and reports them to a budget. Either may be nil.
type policedStore struct {
	store   numberStore
	circuit *breaker
	retries *budget
}

func (s policedStore) read(ctx context.Context, key int) (numberRecord, error) {
	return s.send(ctx, func(ctx context.Context) (numberRecord, error) { return s.store.Read(ctx, key) })
}

func (s policedStore) commit(ctx context.Context, key int, read, next numberRecord) (numberRecord, error) {
	return s.send(ctx, func(ctx context.Context) (numberRecord, error) { return s.store.Commit(ctx, key, read, next) })
}

func (s policedStore) send(ctx context.Context, request func(context.Context) (numberRecord, error)) (numberRecord, error) {
	if s.circuit != nil {
		return guard(ctx, s.circuit, request)
	}

	record, err := request(ctx)
	if s.retries != nil {
		s.retries.record(err)
	}
	return record, err
}

func endureOutage(t *testing.T, circuit *breaker, retries *budget) (load outageLoad) {
	retry := schedule.Exponential(10 * time.Millisecond).Capped(200 * time.Millisecond).Jittered().And(schedule.Recurs(10))
	resubmit := schedule.Exponential(5 * time.Millisecond).Capped(time.Second).Jittered()
	if retries != nil {
		retry, resubmit = retry.While(retries.spend), resubmit.While(retries.spend)
	}

	synctest.Test(t, func(t *testing.T) {
		var requests requestCounts
		began := time.Now()
		mix := faults.Mix{
			Latency: faults.Latency{Min: 4 * time.Millisecond, Max: 6 * time.Millisecond},
			Outages: []faults.Window{{From: outageBegins, To: outageEnds}},
		}
		plan := faults.Plan{Read: mix, Commit: mix, Hook: func(faults.Event) { requests.add(time.Since(began)) }}
		store := faults.View(faults.New(plan), memory.New[int](func(numbers []int) int { return len(numbers) }))

		write := fold.New[error](func(n int) string { return fmt.Sprint(n) }, policedStore.read, backends.Step(addNumber), policedStore.commit, retry)
		keyOf := func(n int) int { return n % busyKeys }
		lanes := ferry.PerKey(ferry.Config{Values: ferry.NoValues}, keyOf, write.Provide(policedStore{store, circuit, retries}).Call)

		var callers sync.WaitGroup
		var failed atomic.Int64
		for n := 0; time.Since(began) < inputsEnd; n++ {
			callers.Go(func() {
				_, err := schedule.Retry(t.Context(), resubmit, func(ctx context.Context) (int, error) { return lanes.Submit(ctx, n) })
				if err != nil {
					failed.Add(1)
				}
			})
			time.Sleep(time.Second / busyKeys)
		}
		callers.Wait()
		assert.Must(t, lanes.Close(t.Context()))

		load.before, _ = requests.perSecond(time.Second, outageBegins-time.Second)
		load.during, _ = requests.perSecond(outageBegins, outageEnds)
		_, load.peakAfter = requests.perSecond(outageEnds, inputsEnd)
		load.failedInputs = int(failed.Load())
	})
	return load
}

// requestCounts has the number of requests in each interval.
type requestCounts [inputsEnd / interval]atomic.Int64

func (c *requestCounts) add(at time.Duration) {
	if at < inputsEnd {
		c[at/interval].Add(1)
	}
}

// perSecond returns the mean rate of a period, and the rate of its busiest interval.
func (c *requestCounts) perSecond(from, to time.Duration) (mean, peak int) {
	sum := 0
	for i := from / interval; i < to/interval; i++ {
		rate := int(c[i].Load()) * int(time.Second/interval)
		sum, peak = sum+rate, max(peak, rate)
	}
	return sum / int((to-from)/interval), peak
}
