package share_test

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

	"github.com/goferry/goferry/internal/stable/share"
	"github.com/goferry/goferry/schedule"
)

const slow = 200 * time.Millisecond

func keyOf(n int) share.Key { return share.Key{Key: fmt.Sprint(n)} }

// taking returns a call that takes d, unless it is cancelled.
func taking(d time.Duration) func(context.Context) error {
	return func(ctx context.Context) error {
		if schedule.Sleep(ctx, d) != nil {
			return context.Cause(ctx)
		}
		return nil
	}
}

// L83: calls that hang are replaced up to a bound and end at their deadline, although their callers
// have none. Their outcome is unknown, so they do not run again.
func TestL83HangingCalls(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int64
		g := share.New(share.Config[bool]{Workers: 1, Max: 1, Slow: slow, Timeout: time.Minute, Run: func(ctx context.Context, hang []bool) []error {
			if calls.Add(1); hang[0] {
				return []error{taking(time.Hour)(ctx)}
			}
			return []error{nil}
		}})
		defer g.Close()
		for range 2 { // The second round finds the bound restored.
			calls.Store(0)
			var all sync.WaitGroup
			for n := range 4 {
				if began := time.Now(); n < 3 && (g.Do(t.Context(), false) != nil || time.Since(began) > slow) {
					t.Errorf("beside %d hanging calls, a healthy one took %v", n, time.Since(began))
				}
				all.Go(func() {
					if err := g.Do(t.Context(), true); !errors.Is(err, context.DeadlineExceeded) {
						t.Errorf("got %v, want the deadline of the call", err)
					}
				})
				synctest.Wait()
			}
			time.Sleep(time.Second)
			running := calls.Load() - 3
			if all.Wait(); running != 3 || calls.Load() != 7 {
				t.Errorf("got %d hanging calls at once and %d calls in all, want 3 and 7", running, calls.Load())
			}
		}
	})
}

func TestSuspectsRunAloneUntilTheySucceed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		gate, took, result := share.NewGate(3, slow), time.Duration(0), share.ErrAlone
		g := share.New(share.Config[int]{Workers: 1, Max: 1, Slow: slow, Gate: gate, Key: keyOf, Blame: true, Run: func(context.Context, []int) []error {
			time.Sleep(took)
			return []error{result}
		}})
		defer g.Close()
		want := func(when string, key int, want error) {
			t.Helper()
			if err := g.Do(t.Context(), key); !errors.Is(err, want) {
				t.Errorf("%s: got %v, want %v", when, err, want)
			}
		}
		want("a failed call", 1, share.ErrAlone)
		result = nil
		gate.Do(t.Context(), keyOf(1), 0, func(context.Context) error { return errors.New("poison") })
		want("after failing alone", 1, share.ErrAlone)
		gate.Do(t.Context(), keyOf(1), 0, taking(0))
		want("after succeeding alone", 1, nil)
		took = time.Second
		want("a slow call", 2, nil)
		want("after a slow call", 2, share.ErrAlone)
		want("all calls are slow", 3, nil)
		want("all calls are slow", 3, nil)
		time.Sleep(2 * time.Minute)
		want("much later", 2, nil)
	})
}

// load has keys call a store with three connections for a while. The first stuck ones hang.
// It returns the successes of the others, and their longest wait.
func load(t *testing.T, keys, stuck int) (done int64, longest time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		gate := share.NewGate(3, slow)
		g := share.New(share.Config[int]{Workers: 2, Max: 128, Slow: slow, Gate: gate, Key: keyOf, Run: func(_ context.Context, batch []int) []error {
			if time.Sleep(50 * time.Millisecond); slices.Min(batch) < stuck {
				return slices.Repeat([]error{share.ErrAlone}, len(batch))
			}
			return make([]error, len(batch))
		}})
		defer g.Close()
		ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
		defer cancel()
		var mu sync.Mutex
		var all sync.WaitGroup
		for key := range keys {
			all.Go(func() {
				for ctx.Err() == nil {
					began, alone := time.Now(), taking(time.Millisecond)
					if key < stuck {
						alone = taking(time.Hour)
					}
					err := g.Do(ctx, key)
					if errors.Is(err, share.ErrAlone) {
						err = gate.Do(ctx, keyOf(key), time.Hour, alone)
					}
					if key >= stuck && ctx.Err() == nil {
						if err != nil {
							t.Errorf("key %d: %v", key, err)
						}
						mu.Lock()
						done, longest = done+1, max(longest, time.Since(began))
						mu.Unlock()
					}
				}
			})
		}
		all.Wait()
	})
	return done, longest
}

// L84: a tenth of the keys hang from the same moment, in a way that only a timeout reveals.
func TestL84StuckKeysHarmOnlyThemselves(t *testing.T) {
	t.Parallel()
	usual, _ := load(t, 225, 0)
	if done, longest := load(t, 250, 25); done < usual*7/10 || longest > time.Second {
		t.Errorf("healthy keys made %d calls and waited up to %v, want 0.7 of %d and at most a second", done, longest, usual)
	}
}

func TestGateSchedules(t *testing.T) {
	t.Parallel()
	const ms, hang = time.Millisecond, time.Hour
	tests := map[string]struct {
		first  []time.Duration // The calls of other keys, which arrive before.
		took   time.Duration
		within time.Duration
	}{
		"all keys are slow":     {slices.Repeat([]time.Duration{time.Second}, 30), time.Second, 13 * time.Second},
		"a quick key":           {slices.Repeat([]time.Duration{hang}, 20), ms, time.Second},
		"a key that needs time": {append(slices.Repeat([]time.Duration{hang}, 5), ms), 60 * ms, 2 * time.Second},
	}
	for name, tt := range tests {
		synctest.Test(t, func(t *testing.T) {
			gate := share.NewGate(3, slow)
			ctx, cancel := context.WithCancel(t.Context())
			var all sync.WaitGroup
			var running atomic.Int64
			for key, took := range tt.first {
				all.Go(func() {
					gate.Do(ctx, keyOf(key), hang, func(ctx context.Context) error {
						if n := running.Add(1); n > 3 {
							t.Errorf("%s: %d calls run in 3 slots", name, n)
						}
						defer running.Add(-1)
						return taking(took)(ctx)
					})
				})
				synctest.Wait()
			}
			if err := gate.Do(ctx, keyOf(-1), tt.within, taking(tt.took)); err != nil {
				t.Errorf("%s: %v", name, err)
			}
			cancel()
			all.Wait()
		})
	}
}

// Quick keys always wait for a slot, and one of them is slow once.
func TestQuickKeysDoNotStarveASuspect(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		gate := share.NewGate(3, slow)
		gate.Do(t.Context(), keyOf(-1), 0, taking(4*slow))
		ctx, cancel := context.WithCancel(t.Context())
		var all sync.WaitGroup
		for key := range 8 {
			all.Go(func() {
				for gate.Do(ctx, keyOf(key), time.Hour, taking(time.Millisecond)) == nil {
				}
			})
		}
		synctest.Wait()
		if err := gate.Do(ctx, keyOf(-1), time.Second, taking(0)); err != nil || gate.Suspects(keyOf(-1)) {
			t.Errorf("got %v, want a success that clears the key", err)
		}
		cancel()
		all.Wait()
	})
}

func TestBlockedViewIsShed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		gate, locked := share.NewGate(2, slow), errors.New("lock timeout")
		defer gate.Reserve()()
		if gate.Reserve() != nil {
			t.Error("the last slot was reserved")
		}
		var all sync.WaitGroup
		for n, want := range []error{locked, share.ErrBusy, locked} {
			all.Go(func() {
				key := share.Key{View: fmt.Sprint(n / 2), Key: fmt.Sprint(n)}
				if err := gate.Do(t.Context(), key, time.Hour, func(context.Context) error { time.Sleep(time.Second); return locked }); !errors.Is(err, want) {
					t.Errorf("call %d: got %v, want %v", n, err, want)
				}
			})
			synctest.Wait()
		}
		if err := gate.Do(t.Context(), keyOf(0), slow, taking(0)); !errors.Is(err, share.ErrBusy) {
			t.Errorf("without a slot in time: got %v, want ErrBusy", err)
		}
		all.Wait()
	})
}
