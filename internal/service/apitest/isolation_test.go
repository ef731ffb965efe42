package apitest_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/isolation"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

func TestIsolationOfKeys_WhileManyAreStuck(t *testing.T) {
	t.Parallel()
	isolation.Run(t, isolation.Store{Open: func(*testing.T) goferry.DB { return goferry.Memory() }, Virtual: true})
}

// Law HangingViews: the sweeper's visits hang too, and commits must not wait for them either.
func TestAHangingAwaitedViewFailsNoCommand(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		s := open(t, db, bank(goferry.AwaitedView("hung", func(ctx context.Context, _ []Entry) error {
			select {
			case <-ctx.Done():
			case <-t.Context().Done():
			}
			return errBroken
		})))
		var callers sync.WaitGroup
		for id := range 1000 { // For longer than a batch and a visit may take.
			callers.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
				defer cancel()
				began := time.Now()
				got, err := s.Submit(ctx, fmt.Sprint(id%3), fmt.Sprint(id), Deposit{1})
				if took := time.Since(began); err != nil || got.Status != projected.Committed || ctx.Err() != nil || id >= 25 && took > time.Second {
					t.Errorf("command %d: got %v, %v after %v, want it committed promptly", id, got.Status, err, took)
				}
			})
			time.Sleep(200 * time.Millisecond)
		}
		callers.Wait()
	})
}

// Law ShrinkingBatches: a full batch needs 25.6 seconds, which is more than its commit has.
func TestSlowCommandsOfOneKeyMakeProgress(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		s := open(t, db, goferry.Define("slow", func(_, c int) ([]int, error) {
			time.Sleep(100 * time.Millisecond)
			return []int{c}, nil
		}, func(sum, e int) int { return sum + e }))
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
		defer cancel()
		var callers sync.WaitGroup
		for id := range 600 {
			callers.Go(func() {
				_, err := schedule.Retry(ctx, schedule.Spaced(time.Second), func(ctx context.Context) (goferry.Result[int], error) {
					return s.Submit(ctx, "k", fmt.Sprint(id), 1)
				})
				assert.NoError(t, err)
			})
		}
		callers.Wait()
		wantState(t, s, "k", 600)
	})
}

// Laws FairDispatch and StalledCalls: the store has ten connections. First it manages 25 commands a
// second, and gets a burst of 3,000 without deadlines. Then it manages 200, and is offered 600.
func TestAServiceOnAnOverloadedStore(t *testing.T) {
	if testing.Short() {
		t.Skip("slow: runs without -short")
	}
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		var latency, succeeded atomic.Int64
		f, connections := faults.New(faults.Plan{}), make(chan struct{}, 10)
		s := open(t, goferry.WithFaults(db, f), bank())
		f.Hang(func(op faults.Op, _ any) bool {
			if op == faults.Read || op == faults.Commit {
				connections <- struct{}{}
				time.Sleep(time.Duration(latency.Load()))
				<-connections
			}
			return false
		})
		offer := func(n int, gap, timeout, call time.Duration) int64 {
			latency.Store(int64(call))
			var callers sync.WaitGroup
			for i := range n {
				callers.Go(func() {
					ctx, cancel := context.WithTimeout(t.Context(), timeout)
					defer cancel()
					if _, err := s.Submit(ctx, fmt.Sprint(n, "/", i), "id", Deposit{1}); err == nil {
						succeeded.Add(1)
					}
				})
				time.Sleep(gap)
			}
			callers.Wait()
			return succeeded.Swap(0)
		}
		assert.DeepEqual(t, offer(3000, 0, time.Hour, 200*time.Millisecond), 3000)
		if got := offer(12000, time.Second/600, 5*time.Second, 25*time.Millisecond); got < 4000 {
			t.Errorf("got %d commands in 20 s of overload, want the 4,000 that the store manages", got)
		}
	})
}

func TestLiveTellsADeadlockFromAnOutage(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		f := faults.New(faults.Plan{})
		s := open(t, goferry.WithFaults(db, f), goferry.Define("hung", func(_, c int) ([]int, error) {
			<-t.Context().Done()
			return []int{c}, nil
		}, func(sum, e int) int { return sum + e }))
		load := func() {
			for key := range 200 {
				go s.Submit(t.Context(), fmt.Sprint(key), "id", 1)
				time.Sleep(time.Second)
			}
		}
		release := f.Hang(func(faults.Op, any) bool { return true })
		load()
		assert.NoError(t, s.Live())
		f.Break()
		release()
		load()
		assert.NoError(t, s.Live())
		f.Heal()
		load()
		assert.ErrorContains(t, s.Live(), "batches hang")
	})
}
