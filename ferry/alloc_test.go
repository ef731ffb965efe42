//go:build !race

package ferry_test

import (
	"context"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/lanedefaults"
)

// The tests in this file count allocations and goroutines of the whole process, so none is
// parallel.

func TestAllocationsOfABatchOfOne(t *testing.T) {
	outs := make([]int, 1)
	f := ferry.PerKey(ferry.Config{Values: ferry.NoValues}, func(input int) int { return input }, func(context.Context, int, []int) ([]int, error) { return outs, nil })
	ctx := t.Context()
	submit := func() {
		if _, err := f.Submit(ctx, 1); err != nil {
			t.Fatal(err)
		}
	}
	if got := testing.AllocsPerRun(2000, submit); got > 1 {
		t.Errorf("allocations: got %v, want at most 1", got)
	}
	assert.NoError(t, f.Close(ctx))
}

// The callers wait for each batch together, so all batches after the first are full.
func TestAllocationsOfAFullBatch(t *testing.T) {
	const size, rounds = 16, 200
	var calls int
	outs := make([]int, size)
	f := ferry.PerKey(ferry.Config{MaxBatch: size, Linger: 1 << 62, Values: ferry.NoValues}, func(input int) int { return 0 }, func(_ context.Context, _ int, inputs []int) ([]int, error) {
		calls++
		return outs[:len(inputs)], nil
	})
	ctx := t.Context()
	run := func(rounds int) {
		var wg sync.WaitGroup
		for input := range size {
			wg.Go(func() {
				for range rounds {
					if _, err := f.Submit(ctx, input); err != nil {
						t.Error(err)
					}
				}
			})
		}
		wg.Wait()
	}
	run(10)
	calls = 0
	before := mallocs()
	run(rounds)
	perSubmit := float64(mallocs()-before) / (size * rounds)
	if calls != rounds {
		t.Fatalf("calls: got %d, want %d: every batch full", calls, rounds)
	}
	if perSubmit > 1 {
		t.Errorf("allocations per submit: got %v, want at most 1", perSubmit)
	}
	assert.NoError(t, f.Close(ctx))
}

// A string key costs one allocation for its lane, however many inputs join that.
func TestAllocationsOfAStringKey(t *testing.T) {
	for _, size := range []int{1, 64} {
		forNumber := allocationsOfALane(t, size, 1)
		forString := allocationsOfALane(t, size, accountName("ann"))
		if forString > forNumber+1 {
			t.Errorf("%d inputs: got %v allocations, want at most 1 more than the %v of a number", size, forString, forNumber)
		}
	}
}

// allocationsOfALane returns the allocations of a new lane that gets one batch of this size.
func allocationsOfALane[K comparable](t *testing.T, size int, key K) float64 {
	inputs := make([]int, size)
	config := ferry.Config{MaxBatch: size, Linger: 1 << 62}
	f := ferry.PerKey(lanedefaults.ForAnyStore(config), func(int) K { return key }, func(context.Context, K, []int) ([]int, error) { return inputs, nil })
	defer f.Close(t.Context())

	return testing.AllocsPerRun(200, func() { f.SubmitAll(t.Context(), inputs) })
}

func mallocs() uint64 {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.Mallocs
}

// heap returns the number of bytes in use, without garbage and without what pools keep for later.
func heap() int64 {
	for range 4 {
		runtime.GC()
	}
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// A ferry keeps some memory to use it again. After the small peak it has all of that, so the large
// peak must not add any.
func TestIdleKeysCostNothing_MemoryIsFreed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const small, large = 4_000, 100_000
		var gate chan struct{}
		f := ferry.PerKey(ferry.Config{MaxQueued: -1, MaxInFlight: 50, Values: ferry.NoValues}, func(input int) int { return input }, func(_ context.Context, _ int, inputs []int) ([]int, error) {
			<-gate
			return inputs, nil
		})
		peak := func(keys int) (during, after int64) {
			gate = make(chan struct{})
			done := make(chan struct{})
			go func() {
				defer close(done)
				f.SubmitAll(context.Background(), upTo(keys))
			}()
			synctest.Wait()
			if got := f.Stats().Lanes; got != keys {
				t.Fatalf("lanes: got %d, want %d", got, keys)
			}
			during = heap()
			close(gate)
			<-done
			pass(1e9)
			assert.Equal(t, goroutines(aWorker), 0)
			return during, heap()
		}
		_, before := peak(small)
		during, after := peak(large)
		if during-before < 100*large {
			t.Fatalf("bytes at the peak: got %d, want what shows that they are measured", during-before)
		}
		if after-before > large {
			t.Errorf("bytes after the peak: got %d for %d keys, want at most one a key", after-before, large)
		}
		assert.NoError(t, f.Close(context.Background()))
	})
}
