package goferry_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/internal/isolation"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

func TestL89Isolation(t *testing.T) {
	t.Parallel()
	isolation.Run(t, isolation.Store{Open: func(*testing.T) goferry.DB { return goferry.Memory() }, Virtual: true})
}

// L87: the sweeper's visits hang too, and commits must not wait for them either.
func TestAHangingAwaitedViewFailsNoCommand(t *testing.T) {
	bubble(t, func(t *testing.T, db goferry.DB) {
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

// L88: a full batch needs 25.6 seconds, which is more than its commit has.
func TestSlowCommandsOfOneKeyMakeProgress(t *testing.T) {
	bubble(t, func(t *testing.T, db goferry.DB) {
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
				wantErr(t, err, nil)
			})
		}
		callers.Wait()
		wantState(t, s, "k", 600)
	})
}

func TestLiveTellsADeadlockFromAnOutage(t *testing.T) {
	bubble(t, func(t *testing.T, db goferry.DB) {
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
		wantErr(t, s.Live(), nil)
		f.Break()
		release()
		load()
		wantErr(t, s.Live(), nil)
		f.Heal()
		load()
		wantText(t, s.Live(), "batches hang")
	})
}
