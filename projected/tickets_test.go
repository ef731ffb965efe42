package projected_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/testenv/arrange"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

func TestSweeperAndCallsDeliverOnce(t *testing.T) {
	t.Parallel()
	for _, backlog := range []int{0, 900} {
		t.Run(fmt.Sprint("backlog ", backlog), func(t *testing.T) {
			onEmptyShelf(t, func(t *testing.T, s *shelf) {
				s.commitOnly(t, 0, backlog)
				write := stockOn(timedView(50*time.Millisecond, 0))
				sweeper := projected.NewSweeper(write, s, onShelf.PendingKeys)
				sweeper.Every, sweeper.Rate = schedule.Spaced(70*time.Millisecond), 10 // Calls do not wait for the rate.
				sweep(t, sweeper)
				time.Sleep(time.Second)
				for n := backlog; n < backlog+1000; n += 5 {
					if got, err := write.Provide(s).Call(t.Context(), "k", postings(n, n+5)); err != nil || got[4].Status != projected.Projected {
						t.Fatalf("entry %d: got %v, %v, want it projected", n, got, err)
					}
				}
				s.wantAfter(t, time.Second, int64(backlog+1000), "")
			})
		})
	}
}

func TestHungVisitDoesNotBlockCalls(t *testing.T) {
	onEmptyShelf(t, func(t *testing.T, s *shelf) {
		s.commitOnly(t, 0, 1)
		release := make(chan struct{})
		var first sync.Mutex
		write := stockOn(guardedView(func(context.Context, shelfRows) error {
			if first.TryLock() {
				<-release
			}
			return nil
		}))
		sweeper := projected.NewSweeper(write, s, onShelf.PendingKeys)
		sweep(t, sweeper)
		defer close(release)
		synctest.Wait()
		for i, want := range []error{projected.ErrBehind, nil} {
			if got, err := write.Provide(s).Call(t.Context(), "k", postings(i+1, i+2)); err != nil || !errors.Is(got[0].Err, want) {
				t.Errorf("call %d: got %v, %v, want the cause %v", i, got, err, want)
			}
			time.Sleep(time.Minute)
		}
		if sweeper.Live() == nil {
			t.Error("the sweeper is live with a visit that ignores its context")
		}
	})
}

// Law HangingViews: only the first call waits for a visit that hangs.
func TestCallsDoNotEachWaitForAHungVisit(t *testing.T) {
	onEmptyShelf(t, func(t *testing.T, s *shelf) {
		s.commitOnly(t, 0, 1)
		write := stockOn(guardedView(func(ctx context.Context, _ shelfRows) error { return schedule.Sleep(ctx, time.Hour) }))
		sweep(t, projected.NewSweeper(write, s, onShelf.PendingKeys))
		arrange.AwaitFirstSweep()
		for i, want := range []time.Duration{5 * time.Second, 0, 0} {
			began := time.Now()
			got, err := write.Provide(s).Call(t.Context(), "k", postings(i+1, i+2))
			if took := time.Since(began); err != nil || !errors.Is(got[0].Err, projected.ErrBehind) || took != want {
				t.Errorf("call %d: got %v, %v after %v, want it committed after %v", i, got, err, took, want)
			}
		}
	})
}

func TestWake(t *testing.T) {
	onEmptyShelf(t, func(t *testing.T, s *shelf) {
		sweeper := s.sweeper(guardedView(func(ctx context.Context, _ shelfRows) error { return schedule.Sleep(ctx, time.Second) }))
		sweeper.Every, sweeper.MinBackoff = schedule.Spaced(time.Hour), time.Minute
		sweeper.Wake("k") // It is not running yet.
		sweep(t, sweeper)
		submit := func(n int) {
			synctest.Wait()
			s.commitOnly(t, n, n+1)
			sweeper.Wake("k")
		}
		submit(0)
		submit(1) // During the first visit.
		s.wantAfter(t, 2*time.Second, 2, "")
		s.failing(func(backends.At[string, int]) error { return errors.New("down") })
		submit(2)
		s.wantAfter(t, time.Second, 2, "down")
		s.failing(healthy)
		submit(3) // During the backoff.
		s.wantAfter(t, time.Minute, 2, "down")
		submit(4)
		s.wantAfter(t, 2*time.Second, 5, "")
	})
}
