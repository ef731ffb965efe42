package projected_test

import (
	"context"
	"errors"
	"fmt"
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
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// slow is a store whose operations take 5 ms. For some keys the commit fails, for others
// the projection.
type slow struct {
	refuseCommit, refuseView func(key string) bool
	mu                       sync.Mutex
	records                  map[string]record
}

func (s *slow) Read(ctx context.Context, key string) (record, error) {
	if err := schedule.Sleep(ctx, 5*time.Millisecond); err != nil {
		return record{}, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.records[key], nil
}

func (s *slow) Commit(ctx context.Context, key string, _, next record) (record, error) {
	if s.refuseCommit(key) {
		return record{}, conflict
	}
	if err := schedule.Sleep(ctx, 5*time.Millisecond); err != nil {
		return record{}, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.records[key] = next
	return next, nil
}

func (s *slow) Project(_ context.Context, key string, _ record) error {
	if s.refuseView(key) {
		return refused
	}
	return nil
}

// served returns how many inputs of each kind of key are answered in 4 s. Each client submits to a
// key of its own, one input after the other. Those of failing keys wait for a second in between.
func served(t *testing.T, s *slow, cfg ferry.Config, healthy, failing int) (n, others int) {
	s.records = map[string]record{}
	write := projected.WholeRecord(
		fold.New[*storeError](ident, (*slow).Read, touch, (*slow).Commit,
			schedule.Exponential(50*time.Millisecond).Jittered().And(schedule.Recurs(5))),
		record.pending, (*slow).Project)
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
	defer cancel()
	lanes := ferry.PerKey(lanedefaults.ForAnyStore(cfg), ident, write.Provide(s).Call)
	var all sync.WaitGroup
	var well, badly atomic.Int64
	for i := range healthy + failing {
		key, count, think := fmt.Sprint("healthy ", i), &well, time.Duration(0)
		if i >= healthy {
			key, count, think = fmt.Sprint("failing ", i), &badly, time.Second
		}
		all.Go(func() {
			_ = schedule.Sleep(ctx, think*time.Duration(i)/time.Duration(healthy+failing)) // So that they do not all begin at once.
			for ctx.Err() == nil {
				if _, err := lanes.Submit(ctx, key); err == nil {
					count.Add(1)
				}
				_ = schedule.Sleep(ctx, think)
			}
		})
	}
	all.Wait()
	cancel()
	_ = lanes.Close(ctx)
	return int(well.Load()), int(badly.Load())
}

// Calls that wait for their next try do not hold up others. If they kept their slots, a
// thousand keys that cannot be written would leave a hundredth of the throughput to the others.
func TestBackoffFreesSlots_AnOutageOfSomeKeysIsNoOutageOfOthers(t *testing.T) {
	t.Parallel()
	never := func(string) bool { return false }
	fails := func(key string) bool { return strings.HasPrefix(key, "failing") }
	run := func(s *slow, cfg ferry.Config, failing int) (n, others int) {
		synctest.Test(t, func(t *testing.T) { n, others = served(t, s, cfg, 20, failing) })
		return n, others
	}
	calm, _ := run(&slow{refuseCommit: never, refuseView: never}, ferry.Config{}, 0)
	for _, failing := range []int{64, 1000} {
		if n, _ := run(&slow{refuseCommit: fails, refuseView: never}, ferry.Config{}, failing); n*100 < calm*95 {
			t.Errorf("beside %d keys that cannot be written: %d of %d served", failing, n, calm)
		}
		n, late := run(&slow{refuseCommit: never, refuseView: fails}, ferry.Config{}, failing)
		if n*100 < calm*95 || late == 0 {
			t.Errorf("beside %d keys whose view is down: %d of %d served, and %d of theirs", failing, n, calm, late)
		}
	}
	if n, _ := run(&slow{refuseCommit: fails, refuseView: never}, ferry.Config{MaxPausing: 64}, 3000); n*100 < calm*95 {
		t.Errorf("with no room for more pauses: %d of %d served", n, calm)
	}
}

// If a projection ignores its context and never returns, the inputs are answered as committed.
// A caller whose input is not committed yet is told that the outcome is unknown.
func TestCommitDecides_AProjectionThatDoesNotReturn(t *testing.T) {
	t.Parallel()
	for _, op := range []string{"project", "commit", "more"} {
		assert.RunInBubble(t, op, func(t *testing.T) {
			back := make(chan struct{})
			hang := func(at string) {
				if at == op {
					<-back
				}
			}
			write := projected.WholeRecord(
				fold.New[*storeError](ident, func(*store, context.Context, string) (record, error) { return record{}, nil },
					func(r record, input string) (record, string, bool) {
						next, at, changed := step(r, input)
						return next, input + " at " + at, changed
					},
					func(_ *store, _ context.Context, _ string, _, next record) (record, error) {
						hang("commit")
						return next, nil
					},
					schedule.Stop()),
				record.pending,
				func(*store, context.Context, string, record) error { hang("project"); return nil })
			call := write.Provide(newStore()).Call
			// A function around the call may pass the inputs on in another order, or leave some
			// out.
			sorted := func(ctx context.Context, key string, inputs []string) ([]outcome, error) {
				outs, err := call(ctx, key, []string{inputs[1], inputs[0]})
				hang("more") // What the projection told does not hold for what comes after it.
				return append(outs, outcome{}), err
			}
			f := ferry.PerKey(ferry.Config{Linger: time.Second, BatchTimeout: 10 * time.Second, Values: ferry.NoValues}, func(string) string { return "k" }, sorted)
			began := time.Now()
			outs, errs := f.SubmitAll(t.Context(), []string{"a", "b", "kept"})
			if took := time.Since(began); took != 12*time.Second {
				t.Errorf("answered after %v, want the linger, the time-out and the grace", took)
			}
			want := []string{"a at 1", "b at 0", ""}
			for i, out := range outs {
				if op != "project" || want[i] == "" {
					if !errors.Is(errs[i], ferry.ErrStillOut) {
						t.Errorf("%d: got %v, %v, want the outcome unknown", i, out, errs[i])
					}
				} else if errs[i] != nil || out.Status != projected.Committed || out.Result != want[i] || !errors.Is(out.Err, projected.ErrStillProjecting) {
					t.Errorf("%d: got %v, %v, want it committed: %s", i, out, errs[i], want[i])
				}
			}
			close(back)
			assert.NoError(t, f.Close(t.Context()))
		})
	}
}
