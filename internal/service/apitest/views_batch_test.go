package apitest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/schedule"
)

type throttled struct{ error }

func (throttled) RetryAfter() time.Duration { return time.Minute }

// depositAll submits so many deposits to each of the keys 0, 1 and so on, at once.
func depositAll(t *testing.T, s *Bank, keys, each int) {
	var requests []goferry.Request[Command]
	for i := range keys * each {
		requests = append(requests, goferry.Request[Command]{Key: fmt.Sprint(i % keys), ID: fmt.Sprint(i), Command: Deposit{0}})
	}
	results, errs := s.SubmitAll(t.Context(), requests)
	assert.NoError(t, errors.Join(errs...))
	assert.DeepEqual(t, results[len(requests)-1].Offset, int64(each-1))
}

// Law SharedDeliveries: after a shared call has failed, every entry comes again as it was. A request to
// wait is honoured.
func TestAFailedBatchIsDeliveredAgain(t *testing.T) {
	t.Parallel()
	for name, failure := range map[string]error{"broken": errBroken, "throttled": throttled{errBroken}} {
		t.Run(name, func(t *testing.T) {
			withMemoryDB(t, func(t *testing.T, db goferry.DB) {
				var seen recorder
				var failed atomic.Bool
				began := time.Now()
				s := open(t, db, bank(goferry.BatchSubscription("v", func(ctx context.Context, entries []Entry) error {
					first := !failed.Swap(true)
					for _, e := range entries {
						if first {
							e.Events[0] = nil
						} else if _, ok := e.Events[0].(Posted); ok {
							_ = seen.handle(ctx, e)
						}
					}
					if first {
						return failure
					}
					return nil
				})))
				depositAll(t, s, 3, 2)
				settle(t, s)
				for key := range 3 {
					seen.want(t, fmt.Sprint(key), 2)
				}
				assert.DeepEqual(t, time.Since(began) >= time.Minute, name == "throttled")
			})
		})
	}
}

// Law SharedDeliveries.
func TestBatchesAreBounded(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		var mu sync.Mutex
		largest, total := 0, 0
		s := open(t, db, bank(goferry.BatchSubscription("v", func(_ context.Context, entries []Entry) error {
			mu.Lock()
			defer mu.Unlock()
			largest, total = max(largest, len(entries)), total+len(entries)
			return nil
		})))
		depositAll(t, s, 12, 100)
		settle(t, s)
		assert.DeepEqual(t, [2]int{largest, total}, [2]int{1000, 1200})
	})
}

// Law SharedDeliveries: a call that is slow, even beyond its deadline, is neither overtaken nor repeated.
func TestAKeyIsInOneCallAtATime(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		var seen recorder
		var slowed atomic.Bool
		s := open(t, db, bank(goferry.BatchSubscription("v", func(ctx context.Context, entries []Entry) error {
			if !slowed.Swap(true) {
				time.Sleep(90 * time.Second)
			}
			for _, e := range entries {
				_ = seen.handle(ctx, e)
			}
			return nil
		})))
		depositAll(t, s, 3, 1)
		time.Sleep(time.Second)
		submit(t, s, "0", "later", Deposit{0}, nil)
		settle(t, s)
		seen.want(t, "0", 2)
		seen.want(t, "1", 1)
	})
}

// Laws SharedDeliveries and RecoveryUnderLoad: a sink that takes one call at a time gets 50 entries a
// second, each for another key.
func TestBatchesFormWhileTheSinkIsBusy(t *testing.T) {
	if testing.Short() {
		t.Skip("slow: runs without -short")
	}
	t.Parallel()
	for name, tt := range map[string]struct{ call, entry, outage, hang time.Duration }{
		"slow entries": {entry: 10 * time.Millisecond},
		"an outage":    {call: 100 * time.Millisecond, outage: 10 * time.Second},
		"a hang":       {call: 100 * time.Millisecond, hang: 65 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			withMemoryDB(t, func(t *testing.T, db goferry.DB) {
				sink, began := make(chan struct{}, 1), time.Now()
				var delivered atomic.Int64
				s := open(t, db, bank(goferry.BatchSubscription("v", func(ctx context.Context, entries []Entry) error {
					if err := schedule.Sleep(ctx, tt.hang-time.Since(began)); err != nil {
						return err
					}
					sink <- struct{}{}
					defer func() { <-sink }()
					if time.Sleep(tt.call + time.Duration(len(entries))*tt.entry); time.Since(began) < tt.outage {
						return errBroken
					}
					delivered.Add(int64(len(entries)))
					return nil
				})))
				n := int64(0)
				for ; time.Since(began) < tt.outage+tt.hang+30*time.Second; n++ {
					submit(t, s, fmt.Sprint(n), n, Deposit{0}, nil)
					time.Sleep(20 * time.Millisecond)
				}
				if lag := n - delivered.Load(); lag > 50 {
					t.Errorf("got a lag of %d entries, want at most a second's", lag)
				}
				settle(t, s)
				assert.DeepEqual(t, delivered.Load(), n)
			})
		})
	}
}

// Law SharedDeliveries: each timeout halves the calls of the keys that shared one with a key that hangs.
func TestKeysGetAwayFromOneThatHangs(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		var delivered atomic.Int64
		s := open(t, db, bank(goferry.BatchSubscription("v", func(ctx context.Context, entries []Entry) error {
			if slices.ContainsFunc(entries, func(e Entry) bool { return e.Key == "0" }) {
				return schedule.Sleep(ctx, time.Hour)
			}
			delivered.Add(int64(len(entries)))
			return nil
		})))
		depositAll(t, s, 8, 1)
		time.Sleep(4 * time.Minute)
		assert.DeepEqual(t, delivered.Load(), 7)
	})
}

// Law OrderedBulkInput: every call returns its slots, or the next would wait for them.
func TestBulkCallsDoNotWaitForEarlierOnes(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		began := time.Now()
		depositAll(t, open(t, db, bank()), 300, 1)
		assert.DeepEqual(t, time.Since(began), 0)
	})
}
