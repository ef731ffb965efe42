package projected_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/lanedefaults"
	"github.com/goferry/goferry/internal/testenv/arrange"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

type viewOutcome = projected.Outcome[*storeError, int]

const sameID = 1 << 20 // Inputs that differ by so much have one ID.

// viewCall returns the call of a pipeline whose commits take 5 ms and always leave view pending.
func viewCall(view func(ctx context.Context, key int) error) func(context.Context, int, []int) ([]viewOutcome, error) {
	commit := fold.New[*storeError](func(input int) int { return input % sameID },
		func(struct{}, context.Context, int) (bool, error) { return false, nil },
		func(_ bool, input int) (bool, int, bool) { return true, input, true },
		func(_ struct{}, ctx context.Context, _ int, _, next bool) (bool, error) {
			return next, schedule.Sleep(ctx, 5*time.Millisecond)
		}, schedule.Stop())
	return projected.WholeRecord(commit, func(pending bool) bool { return pending },
		func(_ struct{}, ctx context.Context, key int, _ bool) error { return view(ctx, key) }).Provide(struct{}{}).Call
}

// lanesOf returns a ferry with StallAfter, whose inputs are spread over so many keys. It is closed with the test.
func lanesOf(t *testing.T, cfg ferry.Config, keys int, call func(context.Context, int, []int) ([]viewOutcome, error)) *ferry.Ferry[int, int, viewOutcome] {
	cfg.StallAfter = cmp.Or(cfg.StallAfter, 250*time.Millisecond)
	f := ferry.PerKey(lanedefaults.ForAnyStore(cfg), func(input int) int { return input % keys }, call)
	closeAtEnd(t, f)
	return f
}

func closeAtEnd[K comparable, I, O any](t *testing.T, f *ferry.Ferry[K, I, O]) {
	t.Cleanup(func() {
		if err := f.Close(context.Background()); err != nil || f.Stats().Detached != 0 {
			t.Errorf("Close: got %v and %+v, want no error and nothing detached", err, f.Stats())
		}
	})
}

// hanging returns a view that blocks until the test ends, or until its context does if it listens.
func hanging(t *testing.T, listens bool) func(context.Context, int) error {
	return func(ctx context.Context, _ int) error {
		if !listens {
			ctx = context.Background()
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-t.Context().Done():
			return nil
		}
	}
}

// wantCommitted submits inputs with a timeout, checks that each is answered before it, and returns
// how long that took.
func wantCommitted(t *testing.T, f *ferry.Ferry[int, int, viewOutcome], timeout time.Duration, inputs ...int) time.Duration {
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	began := time.Now()
	outs, errs := f.SubmitAll(ctx, inputs)
	for i, out := range outs {
		if errs[i] != nil || out.Status != projected.Committed || out.Result != inputs[i] || out.Err == nil || ctx.Err() != nil {
			t.Errorf("input %d: got %+v, %v after %v, want it committed in time", inputs[i], out, errs[i], time.Since(began))
		}
	}
	return time.Since(began)
}

func TestHangingViews_FailNoCaller(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		cfg     ferry.Config
		keys    int
		listens bool
	}{
		{ferry.Config{}, 1, true},
		{ferry.Config{}, 20, false},
		{ferry.Config{}, 1 << 30, true},
		{ferry.Config{StallAfter: time.Second}, 1 << 30, false},
	} {
		assert.RunInBubble(t, fmt.Sprint(tt.keys, " keys, listens ", tt.listens), func(t *testing.T) {
			f := lanesOf(t, tt.cfg, tt.keys, viewCall(hanging(t, tt.listens)))
			var callers sync.WaitGroup
			for i := range 2500 { // 50 a second, beyond BatchTimeout.
				callers.Go(func() {
					if took := wantCommitted(t, f, 5*time.Second, i); i >= 300 && took > 200*time.Millisecond {
						t.Errorf("input %d: waited %v for a view that is known to hang", i, took)
					}
				})
				time.Sleep(20 * time.Millisecond)
			}
			callers.Wait()
			if s := f.Stats(); s.Detached > min(tt.keys, 2048+8) {
				t.Errorf("got %d projections in the background, want at most one a key and about 2,048", s.Detached)
			}
		})
	}
}

func TestHangingViews_WithoutDeadlinesOnlyTheFirstCallerWaits(t *testing.T) {
	t.Parallel()
	for _, listens := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			var healed atomic.Bool
			hang := hanging(t, listens)
			f := lanesOf(t, ferry.Config{}, 2, viewCall(func(ctx context.Context, key int) error {
				if key == 1 || healed.Load() {
					return schedule.Sleep(ctx, time.Duration(key)*time.Second)
				}
				return hang(ctx, key)
			}))
			wantCommitted(t, f, time.Hour, 0)
			for range 10 {
				if took := wantCommitted(t, f, time.Hour, 0); took > time.Second {
					t.Errorf("waited %v for a view that is known to hang", took)
				}
				time.Sleep(20 * time.Second)
			}
			if out, err := f.Submit(t.Context(), 1); out.Status != projected.Projected {
				t.Errorf("another key: got %+v, %v, want it projected", out, err)
			}
			healed.Store(true)
			time.Sleep(30 * time.Second)
			if out, err := f.Submit(t.Context(), 0); listens && out.Status != projected.Projected {
				t.Errorf("after the recovery: got %+v, %v, want it projected", out, err)
			}
		})
	}
}

func TestAwaitedProjections_ASlowView(t *testing.T) {
	t.Parallel()
	for takes, timeout := range map[time.Duration]time.Duration{2 * time.Second: 5 * time.Second, 20 * time.Second: time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			f := lanesOf(t, ferry.Config{}, 100, viewCall(func(ctx context.Context, _ int) error { return schedule.Sleep(ctx, takes) }))
			var callers sync.WaitGroup
			for i := range 300 {
				callers.Go(func() {
					ctx, cancel := context.WithTimeout(t.Context(), timeout)
					defer cancel()
					if out, err := f.Submit(ctx, i); out.Status != projected.Projected {
						t.Errorf("a view of %v, input %d: got %+v, %v, want it projected", takes, i, out, err)
					}
				})
				time.Sleep(10 * time.Millisecond)
			}
			callers.Wait()
		})
	}
}

func TestHangingViews_AnImpatientCallerAffectsOnlyItself(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		f := lanesOf(t, ferry.Config{Linger: arrange.Linger}, 1, viewCall(func(ctx context.Context, _ int) error { return schedule.Sleep(ctx, 10*time.Second) }))
		go wantCommitted(t, f, time.Second, 1, 2)
		if out, err := f.Submit(t.Context(), 3); out.Status != projected.Projected {
			t.Errorf("got %+v, %v, want it projected", out, err)
		}
	})
}

func TestHangingViews_SubmitAll(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		f := lanesOf(t, ferry.Config{}, 50, viewCall(hanging(t, true)))
		inputs := make([]int, 50)
		for i := range inputs {
			inputs[i] = i
		}
		go f.SubmitAll(context.Background(), inputs)
		synctest.Wait()
		wantCommitted(t, f, time.Second, inputs...)
	})
}

// The ferry cannot answer for a wrapper that changes the types, so the call has to return.
// Under Holding it must not, because the view may be using what the wrapper holds.
func TestHangingViews_WrappedCalls(t *testing.T) {
	t.Parallel()
	for holding, want := range map[bool]error{false: nil, true: context.DeadlineExceeded} {
		synctest.Test(t, func(t *testing.T) {
			call := viewCall(hanging(t, true))
			f := ferry.PerKey(ferry.Config{StallAfter: 250 * time.Millisecond, Values: ferry.NoValues}, ident, func(ctx context.Context, _ string, _ []string) ([]outcome, error) {
				if holding {
					ctx = schedule.Holding(ctx)
				}
				outs, err := call(ctx, 0, []int{0})
				return []outcome{{Status: outs[0].Status}}, err
			})
			closeAtEnd(t, f)
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			if out, err := f.Submit(ctx, "a"); !errors.Is(err, want) || err == nil && out.Status != projected.Committed {
				t.Errorf("holding %v: got %+v, %v, want the error %v", holding, out, err, want)
			}
		})
	}
}

// The step gives inputs with one ID different results, so only their positions tell them apart.
func TestHangingViews_EveryInputGetsItsOwnResult(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		f := lanesOf(t, ferry.Config{Linger: arrange.Linger}, 1, viewCall(hanging(t, true)))
		wantCommitted(t, f, 5*time.Second, 1, 1+sameID, 2)
	})
}

func TestAwaitedProjections_AFailureWithoutCallersIsReported(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var log strings.Builder
		f := lanesOf(t, ferry.Config{Observer: ferry.Observers(ferry.LogObserver(slog.New(slog.NewTextHandler(&log, nil))))}, 2,
			viewCall(func(_ context.Context, key int) error {
				time.Sleep(time.Duration(2+8*key) * time.Second) // Only the second is detached by then.
				panic("broken view")
			}))
		wantCommitted(t, f, time.Second, 0, 1)
		if err := f.Close(t.Context()); err != nil || strings.Count(log.String(), "broken view") != 2 {
			t.Errorf("got %v and the log %q, want both panics in it", err, log.String())
		}
	})
}

// Without StallAfter, an impatient caller changes nothing for the others, and Flush waits for the view.
func TestHangingViews_ByDefaultEveryBatchWaitsForItsView(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var views atomic.Int64
		f := ferry.PerKey(ferry.Config{Values: ferry.NoValues}, func(int) int { return 0 }, viewCall(func(ctx context.Context, _ int) error {
			defer views.Add(1)
			return schedule.Sleep(ctx, 10*time.Second)
		}))
		for i := range 2 { // One leaves from the batch, and one from the queue.
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if out, err := f.Submit(ctx, i); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("got %+v, %v, want no early answer", out, err)
			}
		}
		if err := f.Flush(t.Context()); err != nil || views.Load() != 1 {
			t.Errorf("Flush: got %v after %d projections, want 1", err, views.Load())
		}
		if out, err := f.Submit(t.Context(), 2); out.Status != projected.Projected || f.Close(t.Context()) != nil {
			t.Errorf("got %+v, %v, want it projected", out, err)
		}
	})
}

func TestGracefulClose_CancelsDetachedProjections(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		f := lanesOf(t, ferry.Config{}, 1, viewCall(hanging(t, true)))
		wantCommitted(t, f, 5*time.Second, 0)
		time.Sleep(time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		before := f.Stats()
		if err := f.Close(ctx); !errors.Is(err, context.DeadlineExceeded) || before.Detached != 1 || before.Lanes != 0 || f.Stats().Detached != 0 {
			t.Errorf("got %v, and %+v before and %+v after, want it to wait for the projection and then cancel it", err, before, f.Stats())
		}
	})
}

// Law NoSelfDeadlock: Close would wait for the projection that calls it.
func TestADetachedProjectionIsInsideItsFerry(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var f *ferry.Ferry[int, int, viewOutcome]
		closed := make(chan error, 1)
		f = lanesOf(t, ferry.Config{}, 1, viewCall(func(ctx context.Context, _ int) error {
			time.Sleep(10 * time.Second)
			closed <- f.Close(ctx)
			return nil
		}))
		wantCommitted(t, f, time.Second, 0)
		if err := <-closed; !errors.Is(err, ferry.ErrReentrant) {
			t.Errorf("got %v, want %v", err, ferry.ErrReentrant)
		}
	})
}
