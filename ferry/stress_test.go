package ferry_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/lanedefaults"
)

// crate is the n-th input that a caller submits for a key. Other tests use it for any input with a key and a number,
// to share the compiled ferry.
type crate struct{ key, caller, n int }

// hold records what the calls of a stress test were given.
type hold struct {
	t        *testing.T
	limit    int
	maxBatch int
	mu       sync.Mutex
	out      map[int]int
	total    int
	seen     map[crate]int
	last     map[[2]int]int // the last number of each caller, by key
}

func (h *hold) enter(key int, inputs []crate) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.out[key]++
	h.total++
	if h.out[key] != 1 || h.total > h.limit {
		h.t.Errorf("calls out: got %d of key %d, %d in all, want 1, at most %d", h.out[key], key, h.total, h.limit)
	}
	if len(inputs) == 0 || len(inputs) > h.maxBatch {
		h.t.Errorf("batch: got %d inputs, want 1 to %d", len(inputs), h.maxBatch)
	}
	for _, input := range inputs {
		h.seen[input]++
		if input.key != key || h.last[[2]int{key, input.caller}] >= input.n {
			h.t.Errorf("call of key %d: got %+v after number %d", key, input, h.last[[2]int{key, input.caller}])
		}
		h.last[[2]int{key, input.caller}] = input.n
	}
}

func (h *hold) leave(key int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.out[key]--
	h.total--
}

// Hot keys, callers that leave, calls that fail in every way. In the end the records must agree: an
// input with an answer was sent once, one that was not sent was not seen by a call, and no input
// got the answer of another.
func TestStress(t *testing.T) {
	t.Parallel()
	for name, overflow := range map[string]ferry.Overflow{"Reject": ferry.Reject, "Wait": ferry.Wait, "WaitUpTo": ferry.WaitUpTo(50 * time.Microsecond)} {
		for _, linger := range []time.Duration{0, 20 * time.Microsecond} {
			t.Run(fmt.Sprint(name, linger), func(t *testing.T) {
				t.Parallel()
				stress(t, ferry.Config{MaxBatch: 4, MaxQueued: 12, MaxQueuedPerKey: 8, MaxQueuedWeight: 20, MaxInFlight: 2, Overflow: overflow, Linger: linger})
			})
		}
	}
}

func stress(t *testing.T, cfg ferry.Config) {
	const callers, each, keys, seed = 24, 150, 3, 1
	h := &hold{t: t, limit: cfg.MaxInFlight, maxBatch: cfg.MaxBatch, out: map[int]int{}, seen: map[crate]int{}, last: map[[2]int]int{}}
	var calls atomic.Int64
	cfg.Observer.BatchStarted = func(ctx context.Context, b ferry.Batch) context.Context {
		if b.Wait < 0 {
			t.Errorf("wait: got %v", b.Wait)
		}
		return ctx
	}
	serial := func(input crate) int { return input.caller*each + input.n } // No two inputs have the same.
	f := ferry.PerKeyWeighed(lanedefaults.ForAnyStore(cfg), func(input crate) int { return input.key }, func(input crate) int { return input.n % 4 }, func(_ context.Context, key int, inputs []crate) ([]int, error) {
		h.enter(key, inputs)
		defer h.leave(key)
		runtime.Gosched()

		outs := make([]int, len(inputs))
		for i, input := range inputs {
			outs[i] = serial(input)
		}

		switch calls.Add(1) % 9 {
		case 0:
			return nil, errBoom
		case 1:
			panic(errBoom)
		case 2:
			runtime.Goexit()
		case 3:
			return outs[1:], nil
		}
		return outs, nil
	})
	results := make([][]error, callers)
	var wg sync.WaitGroup
	stop := make(chan struct{})
	wg.Go(func() { watch(t, f, cfg, stop) })
	var submitters sync.WaitGroup
	for c := range callers {
		submitters.Go(func() {
			random := rand.New(rand.NewPCG(seed, uint64(c)))
			for n := range each {
				input := crate{random.IntN(keys), c, n + 1}
				ctx, cancel := context.WithCancel(context.Background())
				if random.IntN(4) == 0 {
					go cancel()
				}
				out, err := f.Submit(ctx, input)
				cancel()
				if err == nil && out != serial(input) {
					t.Errorf("seed %d: %+v: got the answer %d, want %d", seed, input, out, serial(input))
				}
				h.mu.Lock()
				seen := h.seen[input]
				h.mu.Unlock()
				if seen > 1 || err == nil && seen != 1 || ferry.NotSent(err) && seen != 0 {
					t.Errorf("seed %d: %+v: got %v, and it was sent %d times", seed, input, err, seen)
				}
				results[c] = append(results[c], err)
			}
		})
	}
	submitters.Wait()
	close(stop)
	wg.Wait()
	assert.NoError(t, f.Close(context.Background()))
	if s := f.Stats(); s.Lanes+s.Waiting+s.Queued+s.QueuedWeight+s.InFlight != 0 {
		t.Errorf("at rest: got %+v", s)
	}
	checkVariety(t, slices.Concat(results...))
}

// watch checks the bounds again and again by Stats, and flushes now and then.
func watch(t *testing.T, f *ferry.Ferry[int, crate, int], cfg ferry.Config, stop chan struct{}) {
	for {
		select {
		case <-stop:
			return
		default:
		}
		s := f.Stats()
		if s.Queued > cfg.MaxQueued || s.QueuedWeight > cfg.MaxQueuedWeight || s.InFlight > cfg.MaxInFlight {
			t.Errorf("bounds: got %+v", s)
		}
		assert.NoError(t, f.Flush(context.Background()))
		runtime.Gosched()
	}
}

// checkVariety checks that the stress test has had every kind of outcome.
func checkVariety(t *testing.T, errs []error) {
	kinds := map[string]bool{}
	for _, err := range errs {
		_, panicked := errors.AsType[*failure.PanicError](err)
		_, miscounted := errors.AsType[*ferry.CountError](err)
		switch {
		case err == nil:
			kinds["answered"] = true
		case errors.Is(err, context.Canceled):
			kinds["left"] = true
		case panicked:
			kinds["panic"] = true
		case miscounted:
			kinds["count"] = true
		case errors.Is(err, ferry.ErrGoexit):
			kinds["goexit"] = true
		}
	}
	if len(kinds) != 5 {
		t.Errorf("kinds of answers: got %v, want all five", kinds)
	}
}

// Close runs concurrently with submits. Every accepted input gets an answer, and there is no call
// after Close has returned.
func TestStressClose(t *testing.T) {
	t.Parallel()
	for round := range 100 {
		var closed atomic.Bool
		f := ferry.PerKey(ferry.Config{MaxQueued: 3, Overflow: ferry.Wait, Values: ferry.NoValues}, func(input int) int { return input % 2 }, func(_ context.Context, _ int, inputs []int) ([]int, error) {
			if closed.Load() {
				t.Errorf("round %d: a call after Close", round)
			}
			return inputs, nil
		})
		var wg sync.WaitGroup
		for input := range 20 {
			wg.Go(func() {
				if _, err := f.Submit(context.Background(), input); err != nil && !(errors.Is(err, ferry.ErrClosed) && ferry.NotSent(err)) {
					t.Errorf("round %d: got %v, want an answer or ErrClosed", round, err)
				}
			})
		}
		for range 2 {
			wg.Go(func() {
				if err := f.Close(context.Background()); err != nil {
					t.Errorf("round %d: Close: %v", round, err)
				}
				closed.Store(true)
			})
		}
		wg.Wait()
	}
}

// addition adds n to the counter of a key. Its output is the sum before it.
type addition = crate

// counters is the model of one key for porcupine.
var counters = porcupine.Model{
	Partition: func(history []porcupine.Operation) [][]porcupine.Operation {
		byKey := map[int][]porcupine.Operation{}
		for _, op := range history {
			key := op.Input.(addition).key
			byKey[key] = append(byKey[key], op)
		}
		var parts [][]porcupine.Operation
		for _, part := range byKey {
			parts = append(parts, part)
		}
		return parts
	},
	Init: func() any { return 0 },
	Step: func(state, input, out any) (bool, any) {
		sum := state.(int)
		return out == nil || out == sum, sum + input.(addition).n // Without an answer, any output is possible.
	},
}

// The store has no lock. Its counters are linearizable only because a lane makes one call at a
// time.
func TestPerKeyOrder_CountersThroughLanesAreLinearizable(t *testing.T) {
	t.Parallel()
	const callers, each, keys = 8, 40, 3
	var sums [keys]int // Guarded by the lanes: there is one call for each key at a time.
	f := ferry.PerKey(ferry.Config{MaxBatch: 3, Values: ferry.NoValues}, func(input addition) int { return input.key }, func(_ context.Context, key int, inputs []addition) ([]int, error) {
		outs := make([]int, len(inputs))
		for i, input := range inputs {
			outs[i] = sums[key]
			runtime.Gosched()
			sums[key] += input.n
		}
		return outs, nil
	})
	var step atomic.Int64 // Every event gets its own number, because equal times would count as concurrent.
	histories := make([][]porcupine.Operation, callers)
	var wg sync.WaitGroup
	for c := range callers {
		wg.Go(func() {
			random := rand.New(rand.NewPCG(2, uint64(c)))
			for range each {
				op := porcupine.Operation{ClientId: c, Input: addition{random.IntN(keys), c, 1 + random.IntN(5)}, Call: step.Add(1)}
				out, err := f.Submit(t.Context(), op.Input.(addition))
				assert.NoError(t, err)
				op.Output, op.Return = out, step.Add(1)
				histories[c] = append(histories[c], op)
			}
		})
	}
	wg.Wait()
	assert.NoError(t, f.Close(t.Context()))
	if got := porcupine.CheckOperationsTimeout(counters, slices.Concat(histories...), 20*time.Second); got != porcupine.Ok {
		t.Errorf("history: got %v, want linearizable", got)
	}
}
