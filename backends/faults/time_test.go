package faults_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/internal/assert"
)

// Each operation takes exactly as long as a fixed latency says.
func TestLatency(t *testing.T) {
	t.Parallel()
	for _, o := range operations {
		synctest.Test(t, func(t *testing.T) {
			fixed := faults.Latency{Min: 7 * time.Millisecond, Max: 7 * time.Millisecond}
			s := newStores(faults.New(o.plan(faults.Mix{Latency: fixed})))
			start := time.Now()
			if err := o.call(ctx, s); err != nil {
				t.Errorf("%s: %v", o.op, err)
			}
			if got := time.Since(start); got != 7*time.Millisecond {
				t.Errorf("%s: got %v, want 7ms", o.op, got)
			}
		})
	}
}

func TestFaultsByTimeIgnoreOtherCalls(t *testing.T) {
	t.Parallel()
	latencyAfter := func(others int) (took time.Duration) {
		synctest.Test(t, func(*testing.T) {
			plan := faults.Plan{ByTime: true, Read: faults.Mix{Latency: faults.Latency{Max: time.Second}}}
			store, start := faults.View(faults.New(plan), storetest.MemoryNames()), time.Now()
			for range others {
				go store.Read(ctx, "other")
			}
			synctest.Wait()
			store.Read(ctx, "k")
			took = time.Since(start)
			time.Sleep(time.Second)
		})
		return took
	}
	assert.Equal(t, latencyAfter(3), latencyAfter(0))
}

func TestDrawnLatency(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := faults.New(faults.Plan{Read: faults.Mix{Latency: faults.Latency{Min: 10 * time.Millisecond, Max: 20 * time.Millisecond}}})
		store := faults.View(f, storetest.MemoryNames())
		early, late := 0, 0
		for range 1000 {
			start := time.Now()
			assert.Must(t, assert.Err(store.Read(t.Context(), "k")))
			switch took := time.Since(start); {
			case took < 10*time.Millisecond || took > 20*time.Millisecond:
				t.Fatalf("got %v, want 10ms to 20ms", took)
			case took < 12*time.Millisecond:
				early++
			case took > 18*time.Millisecond:
				late++
			}
		}
		if early < 150 || late < 150 {
			t.Errorf("got %v under 12ms and %v over 18ms, want about 200 of 1000", early, late)
		}
	})
}

// A put of several rows takes as long as one call.
func TestLatencyOfAPut(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := faults.New(faults.Plan{Put: faults.Mix{Latency: faults.Latency{Min: time.Second, Max: time.Second}}})
		store := faults.Rows(f, storetest.MemoryNameRows())
		start := time.Now()
		assert.NoError(t, errors.Join(store.Put(t.Context(), "k", []string{"a", "b", "c"})...))
		if got := time.Since(start); got != time.Second {
			t.Errorf("got %v, want 1s", got)
		}
	})
}

// If the context ends during a latency, the call fails at once with an unknown outcome, and some of
// the writes were carried out (law ThreeOutcomes).
func TestContextEndsOnTheWay(t *testing.T) {
	t.Parallel()
	for _, o := range operations {
		synctest.Test(t, func(t *testing.T) {
			done := 0
			for seed := range uint64(40) {
				mix := faults.Mix{Latency: faults.Latency{Min: 2 * time.Second, Max: 2 * time.Second}}
				plan := o.plan(mix)
				plan.Seed = seed
				s := newStores(faults.New(plan))
				start := time.Now()
				within, cancel := context.WithTimeout(ctx, time.Second)
				err := o.call(within, s)
				cancel()
				if !errors.Is(err, backends.ErrUnknown) || !errors.Is(err, context.DeadlineExceeded) {
					t.Fatalf("%s, seed %v: got %v, want an unknown outcome", o.op, seed, err)
				}
				if got := time.Since(start); got != time.Second {
					t.Fatalf("%s, seed %v: got it after %v, want 1s", o.op, seed, got)
				}
				if o.done != nil && o.done(s) {
					done++
				}
			}
			if o.done != nil && (done < 5 || done > 35) {
				t.Errorf("%s: got %v of 40 carried out, want about half", o.op, done)
			}
		})
	}
}

// A plan has two outages, and there is a read in every second.
func TestOutageWindows(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Hour) // The outages are counted from New, not from here.
		f := faults.New(faults.Plan{Read: faults.Mix{Outages: []faults.Window{
			{From: 2 * time.Second, To: 4 * time.Second},
			{From: 5 * time.Second, To: 6 * time.Second},
		}}})
		store := faults.Rows(f, storetest.MemoryNameRows())
		for second, want := range []bool{false, false, true, true, false, true, false} {
			_, err := store.Read(t.Context(), "k")
			if got := errors.Is(err, faults.ErrDown) && errors.Is(err, backends.ErrRefused); got != want {
				t.Errorf("second %v: got %v, want it down: %v", second, err, want)
			}
			if _, err := store.Missing(t.Context(), "k", storetest.NameRecord{}); err != nil {
				t.Errorf("second %v: got %v from an operation without outages", second, err)
			}
			time.Sleep(time.Second)
		}
	})
}

func TestHang(t *testing.T) {
	t.Parallel()
	for _, o := range operations {
		synctest.Test(t, func(t *testing.T) {
			f := faults.New(faults.Plan{})
			s := newStores(f)
			defer f.Hang(func(_ faults.Op, key any) bool { return key == "another key" })()
			release := f.Hang(func(op faults.Op, _ any) bool { return op == o.op })
			defer release()
			short, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if err := o.call(short, s); !errors.Is(err, backends.ErrUnknown) || !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("%s: got %v, want an unknown outcome at the deadline", o.op, err)
			}
			began := time.Now()
			time.AfterFunc(time.Hour, release)
			if err := o.call(t.Context(), s); err != nil || time.Since(began) != time.Hour {
				t.Errorf("%s: got %v after %v, want success at the release", o.op, err, time.Since(began))
			}
		})
	}
}
