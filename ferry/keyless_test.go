package ferry_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/callctx"
)

// recorder is a batch function that takes a second, returns its inputs and remembers them.
type recorder[I any] struct {
	mu    sync.Mutex
	calls [][]I
}

func (r *recorder[I]) call(_ context.Context, inputs []I) ([]I, error) {
	r.mu.Lock()
	r.calls = append(r.calls, inputs)
	r.mu.Unlock()

	time.Sleep(time.Second)
	return inputs, nil
}

func wantCalls[I comparable](t *testing.T, r *recorder[I], want ...[]I) {
	t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()

	if !slices.EqualFunc(r.calls, want, slices.Equal) {
		t.Errorf("calls: got %v, want %v", r.calls, want)
	}
}

// submitInTurn submits each input from a goroutine of its own, a millisecond after the one before it.
func submitInTurn[K comparable, I, O any](ctx context.Context, f *ferry.Ferry[K, I, O], inputs ...I) {
	for _, input := range inputs {
		go f.Submit(ctx, input)
		time.Sleep(time.Millisecond)
	}
}

func upTo(n int) []int {
	inputs := make([]int, n)
	for i := range inputs {
		inputs[i] = i
	}
	return inputs
}

func TestKeylessBatches_InputsCollectWhileAllSlotsAreBusy(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var r recorder[int]
		f := ferry.Keyless(ferry.Config{MaxInFlight: 2, Values: ferry.NoValues}, r.call)

		submitInTurn(t.Context(), f, 1, 2, 3, 3)

		assert.Must(t, f.Close(t.Context()))
		wantCalls(t, &r, []int{1}, []int{2}, []int{3, 3})
	})
}

// With the defaults, one key could queue only a quarter of these inputs.
func TestKeylessBatches_SubmitAllFillsEverySlot(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var r recorder[int]
		f := openKeyless(t, ferry.Config{}, r.call)
		inputs, began := upTo(64*256), time.Now()

		outs, errs := f.SubmitAll(t.Context(), inputs)

		assert.Must(t, errors.Join(errs...))
		assert.Equal(t, slices.Equal(outs, inputs), true)
		assert.Equal(t, len(r.calls), 64)
		assert.Equal(t, time.Since(began), time.Second)
	})
}

func TestKeylessSubmitAllReportsEachInput(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var r recorder[int]
		var rejected int
		observer := ferry.Observer{Overloaded: func(any, ferry.Bound) { rejected++ }}
		f := openKeyless(t, ferry.Config{MaxQueuedWeight: 5, Observer: observer}, r.call).WithWeight(func(n int) int { return n })

		_, errs := f.SubmitAll(t.Context(), []int{2, 6, 2, 2, 1})

		assert.NoError(t, errors.Join(errs[0], errs[2]))
		assert.ErrorIs(t, errs[1], ferry.ErrWeight)
		assert.Equal(t, errs[3].Error(), "ferry: not sent: ferry: overloaded: no room within MaxQueuedWeight")
		wantBound(t, errs[4], ferry.MaxQueuedWeight) // It would fit, but would leave a gap.
		assert.Equal(t, rejected, 2)
		wantCalls(t, &r, []int{2, 2})
	})
}

func TestKeylessInputDoesNotLingerAfterWaitingForASlot(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var r recorder[int]
		f := openKeyless(t, ferry.Config{MaxInFlight: 1, Linger: 100 * time.Millisecond}, r.call)
		began := time.Now()

		submitInTurn(t.Context(), f, 1)
		time.Sleep(200 * time.Millisecond)
		assert.Must(t, assert.Err(f.Submit(t.Context(), 2)))

		assert.Equal(t, time.Since(began), 2100*time.Millisecond)
	})
}

// The store manages 200 inputs a second, and is offered 600 whose callers wait for 2 s.
func TestKeylessKeepsItsThroughputUnderOverload(t *testing.T) {
	hangingUp := func(parent context.Context, patience time.Duration) (context.Context, context.CancelFunc) {
		ctx, cancel := context.WithCancel(parent)
		time.AfterFunc(patience, cancel)
		return ctx, cancel
	}
	t.Run("deadlines", func(t *testing.T) { overloadKeyless(t, context.WithTimeout) })
	t.Run("hang-ups", func(t *testing.T) { overloadKeyless(t, hangingUp) })
}

func overloadKeyless(t *testing.T, giveUpAfter func(context.Context, time.Duration) (context.Context, context.CancelFunc)) {
	assert.InBubble(t, func(t *testing.T) {
		f := openKeyless(t, ferry.Config{MaxInFlight: 2, MaxBatch: 10}, func(_ context.Context, inputs []int) ([]int, error) {
			time.Sleep(100 * time.Millisecond)
			return inputs, nil
		})
		offer := func(perSecond, seconds int) int {
			var succeeded atomic.Int64
			var callers sync.WaitGroup
			for input := range perSecond * seconds {
				callers.Go(func() {
					ctx, cancel := giveUpAfter(t.Context(), 2*time.Second)
					defer cancel()
					out, err := f.Submit(ctx, input)
					if err == nil && out == input {
						succeeded.Add(1)
					}
				})
				time.Sleep(time.Second / time.Duration(perSecond))
			}
			callers.Wait()
			return int(succeeded.Load())
		}

		var patient sync.WaitGroup
		patient.Go(func() {
			time.Sleep(5 * time.Second)
			assert.NoError(t, assert.Err(f.Submit(t.Context(), -1)))
			assert.Equal(t, f.Stats().Queued > 100, true) // It was served during the overload.
		})
		if got := offer(600, 15); got < 15*180 {
			t.Errorf("under overload: got %d successes, want nine tenths of %d", got, 15*200)
		}
		patient.Wait()

		assert.Equal(t, offer(150, 5), 750)
	})
}

func TestKeylessStalledCallsGiveUpTheirSlots(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var r recorder[int]
		f := openKeyless(t, ferry.Config{MaxInFlight: 1, StallAfter: 100 * time.Millisecond}, r.call)

		submitInTurn(t.Context(), f, 1, 2)
		time.Sleep(150 * time.Millisecond)

		wantCalls(t, &r, []int{1}, []int{2})
	})
}

// A pipeline inside a keyless call has committed the inputs of one key at most, so it cannot answer for the batch.
func TestKeylessCallersGetNoProvisionalAnswers(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		cfg := ferry.Config{StallAfter: time.Second, BatchTimeout: time.Second, Values: ferry.NoValues}
		f := openKeyless(t, cfg, func(ctx context.Context, inputs []int) ([]int, error) {
			callProgress, _ := callctx.CallProgressOf(ctx)
			assert.Equal(t, callProgress.CanDetach(), false)
			callProgress.Tell(func(int) (int, bool) { return 0, true })

			time.Sleep(time.Minute)
			return inputs, nil
		})

		assert.ErrorIs(t, assert.Err(f.Submit(t.Context(), 1)), ferry.ErrStillOut)
	})
}

func TestOtherFormsRejectMisuse(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var r recorder[int]
		f := openKeyless(t, ferry.Config{}, r.call)
		assert.Panics(t, "Keyless: the batch function is nil", func() { ferry.Keyless[int, int](ferry.Config{}, nil) })
		assert.Panics(t, "Lookup: the batch function is nil", func() { ferry.Lookup[int, int](ferry.Config{}, nil) })
		assert.Panics(t, "Config.Linger", func() { ferry.Keyless(ferry.Config{Linger: -1, Values: ferry.NoValues}, r.call) })
		assert.Panics(t, "rank is nil", func() { f.WithRank(nil) })
		assert.Panics(t, "weigh is nil", func() { f.WithWeight(nil) })
		assert.Panics(t, "not a Lookup", func() { f.CountDistinct() })

		assert.Must(t, assert.Err(f.Submit(t.Context(), 1)))
		synctest.Wait()

		assert.Panics(t, "already in use", func() { f.WithRank(func(int) int64 { return 0 }) })
		assert.Panics(t, "already in use", func() { f.WithWeight(func(int) int { return 0 }) })
	})
}

// Real goroutines submit, cancel and flush at once, for the race detector.
func TestRankedKeylessFerryUnderContention(t *testing.T) {
	t.Parallel()
	const slots = 3
	var running atomic.Int64
	cfg := ferry.Config{MaxInFlight: slots, MaxBatch: 4, MaxQueued: 8, Overflow: ferry.Wait, Values: ferry.NoValues}
	f := ferry.Keyless(cfg, func(_ context.Context, inputs []int) ([]int, error) {
		assert.Equal(t, running.Add(1) <= slots, true)
		defer running.Add(-1)

		if len(inputs) > 1 && inputs[0]%5 == 0 {
			return nil, &divisible{culprit: -1}
		}
		return inputs, nil
	}).WithRank(func(n int) int64 { return int64(n % 7) })

	var callers sync.WaitGroup
	for caller := range 16 {
		callers.Go(func() {
			for i := range 100 {
				ctx, cancel := context.WithCancel(t.Context())
				if i%4 == 0 {
					go cancel()
				}
				inputs := []int{caller*1000 + i, caller*1000 + 500 + i}
				outs, errs := f.SubmitAll(ctx, inputs)
				cancel()

				for n, err := range errs {
					assert.Equal(t, err == nil && outs[n] == inputs[n] || errors.Is(err, context.Canceled), true)
				}
				if i%10 == 0 {
					assert.NoError(t, f.Flush(t.Context()))
				}
			}
		})
	}
	callers.Wait()

	assert.Must(t, f.Close(t.Context()))
	assert.Equal(t, f.Stats().Lanes, 0)
}
