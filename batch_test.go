package goferry_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry"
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
	wantErr(t, errors.Join(errs...), nil)
	equal(t, results[len(requests)-1].Offset, int64(each-1))
}

// L104: after a shared call has failed, every entry comes again as it was. A request to wait is honoured.
func TestAFailedBatchIsDeliveredAgain(t *testing.T) {
	t.Parallel()
	for name, failure := range map[string]error{"broken": errBroken, "throttled": throttled{errBroken}} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, db goferry.DB) {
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
				equal(t, time.Since(began) >= time.Minute, name == "throttled")
			})
		})
	}
}

// L104.
func TestBatchesAreBounded(t *testing.T) {
	bubble(t, func(t *testing.T, db goferry.DB) {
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
		equal(t, [2]int{largest, total}, [2]int{1000, 1200})
	})
}

// L103: every call returns its slots, or the next would wait for them.
func TestBulkCallsDoNotWaitForEarlierOnes(t *testing.T) {
	bubble(t, func(t *testing.T, db goferry.DB) {
		began := time.Now()
		depositAll(t, open(t, db, bank()), 300, 1)
		equal(t, time.Since(began), 0)
	})
}
