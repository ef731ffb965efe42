package apitest_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
)

// recorder is a subscriber that notes the offsets it gets.
type recorder struct {
	takes   time.Duration
	mu      sync.Mutex
	offsets map[string][]int64
}

func (r *recorder) handle(_ context.Context, e Entry) error {
	time.Sleep(r.takes)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.offsets == nil {
		r.offsets = map[string][]int64{}
	}
	r.offsets[e.Key] = append(r.offsets[e.Key], e.Offset)
	return nil
}

func (r *recorder) of(key string) []int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.offsets[key]
}

// want checks that the first n entries of key have arrived, once each and in order.
func (r *recorder) want(t tb, key string, n int64) {
	t.Helper()
	var want []int64
	for offset := range n {
		want = append(want, offset)
	}
	assert.DeepEqual(t, r.of(key), want)
}

func TestAwaitedViews(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		var seen recorder
		var down atomic.Bool
		s := open(t, db, bank(
			goferry.AwaitedView("mutating", func(_ context.Context, entries []Entry) error { clear(entries[0].Events); return nil }),
			goferry.AwaitedView("statement", func(ctx context.Context, entries []Entry) error {
				if down.Load() {
					return errBroken
				}
				assert.DeepEqual(t, entries[0].Events, []Event{Posted{1}})
				return seen.handle(ctx, entries[0])
			})))
		assert.DeepEqual(t, submit(t, s, "k", 1, Deposit{1}, nil).Status, projected.Projected)
		down.Store(true)
		result := submit(t, s, "k", 2, Deposit{1}, nil)
		assert.DeepEqual(t, result.Status, projected.Committed)
		assert.ErrorIs(t, result.ViewErr, errBroken)
		down.Store(false)
		settle(t, s)
		seen.want(t, "k", 2)
		assert.DeepEqual(t, submit(t, s, "k", 2, Deposit{1}, nil).Status, projected.Projected)
	})
}

func TestAwaitedViewsCannotSubmit(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		var s *Bank
		s = open(t, db, bank(goferry.AwaitedView("v", func(ctx context.Context, _ []Entry) error {
			assert.ErrorIs(t, s.Close(ctx), ferry.ErrReentrant)
			_, err := s.Submit(ctx, "bob", "1", Deposit{1})
			return err
		})))
		assert.ErrorIs(t, submit(t, s, "alice", 1, Deposit{1}, nil).ViewErr, ferry.ErrReentrant)
		time.Sleep(5 * time.Second) // The sweeper tries too.
		wantState(t, s, "bob", 0)
		submit(t, s, "alice", 2, Deposit{1}, nil)
	})
}

func TestSubscriptionIsWokenAndStrict(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		var seen recorder
		var fixed atomic.Bool
		s := open(t, db, bank(goferry.Subscription("mail", func(ctx context.Context, e Entry) error {
			if e.Offset == 1 && !fixed.Load() {
				panic("bug")
			}
			return seen.handle(ctx, e)
		})))
		synctest.Wait()
		for id := range 3 {
			assert.DeepEqual(t, submit(t, s, "k", id, Deposit{1}, nil).Status, projected.Projected)
		}
		synctest.Wait()
		seen.want(t, "k", 1)
		time.Sleep(time.Minute)
		fixed.Store(true)
		settle(t, s)
		seen.want(t, "k", 3)
	})
}

func TestNoDuplicatesWithoutFaults(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		processes, keys, entries int
		takes                    time.Duration
		backfill                 bool
	}{
		"one process":  {1, 3, 200, time.Millisecond, false},
		"two":          {2, 3, 200, time.Millisecond, false},
		"slow handler": {2, 2, 10, 20 * time.Second, false},
		"long queue":   {2, 300, 2, 2 * time.Second, false},
		"backfill":     {2, 100, 2, 900 * time.Millisecond, true},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			withMemoryDB(t, func(t *testing.T, db goferry.DB) {
				seen := recorder{takes: tt.takes}
				view := goferry.Subscription("mail", seen.handle)
				start := func(views ...goferry.View[Event]) (all []*Bank) {
					for i := range tt.processes {
						all = append(all, open(t, slow(db, uint64(i)), bank(views...)))
					}
					return all
				}
				if tt.backfill {
					deposit(t, start(), tt.keys, tt.entries)
				}
				services := start(view)
				deposit(t, services, tt.keys, tt.entries)
				settle(t, services[0])
				for key := range tt.keys {
					seen.want(t, fmt.Sprint(key), int64(tt.entries))
				}
			})
		})
	}
}

// deposit fills keys concurrently, through alternating services.
func deposit(t *testing.T, services []*Bank, keys, entries int) {
	var callers sync.WaitGroup
	for key := range keys {
		callers.Go(func() {
			for id := range entries {
				submit(t, services[id%len(services)], fmt.Sprint(key), id, Deposit{1}, nil)
			}
		})
	}
	callers.Wait()
}

// Law StartTime: after a failure, a subscription with a start continues at the entry that failed.
func TestSinceResumesAfterAFailure(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		old, start := open(t, db, bank()), time.Now().Add(1500*time.Millisecond).Round(0)
		for id := range 5 {
			submit(t, old, "a", id, Deposit{1}, nil)
			time.Sleep(time.Second)
		}
		var seen recorder
		var failed atomic.Bool
		settle(t, open(t, db, bank(goferry.Subscription("v", func(ctx context.Context, e Entry) error {
			if e.Offset == 3 && !failed.Swap(true) {
				return errBroken
			}
			return seen.handle(ctx, e)
		}).Since(start))))
		assert.DeepEqual(t, seen.of("a"), []int64{2, 3, 4})
	})
}
