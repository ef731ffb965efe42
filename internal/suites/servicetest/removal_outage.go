package servicetest

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry"
)

// closingAmount finishes the counter to which it is added.
const closingAmount = 1000

// RemovalThroughOutage checks that two processes remove all finished keys and no other, although their database fails
// in the middle of shared cleanups, while callers keep finishing keys. Every request must succeed in the end.
//
// first and second are handles of one empty database. outage makes it fail, and returns when it is back.
func RemovalThroughOutage(t *testing.T, first, second goferry.DB, outage func()) {
	const (
		callers    = 32
		keysBefore = 150 // How many keys retention finds finished before the outage.
		keysAfter  = 150 // How many keys the callers finish after it.
	)
	s := scene{T: t, db: first}

	// One removal waits between its read and its deletion, so that at least that one spans the outage.
	var examined atomic.Int64
	interrupted, resume := context.WithCancel(t.Context())
	defer resume()

	d := counter()
	d.Retention = goferry.Retention{Entries: removalAge, IDs: removalAge}
	d.Finished = func(sum int) bool {
		if sum >= closingAmount && examined.Add(1) == keysBefore {
			<-interrupted.Done()
		}
		return sum >= closingAmount
	}
	services := []*counters{openHurried(s, d), openHurried(scene{T: t, db: second}, d)}

	var stopped atomic.Bool
	var finished atomic.Int64
	var load sync.WaitGroup
	defer load.Wait()
	defer stopped.Store(true)

	var unfinished []string
	for caller := range callers {
		service := services[caller%len(services)]
		key := fmt.Sprintf("open-%02d", caller)
		unfinished = append(unfinished, key)
		s.submit(service, key, "only", add{N: 1}, nil)

		load.Go(func() {
			for n := 0; !stopped.Load() && !t.Failed(); n++ {
				s.finishKey(service, fmt.Sprint(caller, "-", n))
				finished.Add(1)
				time.Sleep(callers * 10 * time.Millisecond) // The default rate removes 100 keys a second.
			}
		})
	}

	s.await("the first removals", func() bool { return examined.Load() >= keysBefore })
	outage()
	resume()
	back := time.Now()

	enough := finished.Load() + keysAfter
	s.await("commands to succeed again", func() bool { return finished.Load() >= enough })
	stopped.Store(true)
	load.Wait()
	t.Logf("all requests were answered %v after the outage", time.Since(back))

	s.await("exactly the finished keys to be removed", func() bool {
		keys, err := services[0].ListKeys(s.Context(), "", "", callers+1)
		return err == nil && slices.Equal(keys, unfinished)
	})
	t.Logf("all %d finished keys were removed %v after the outage", finished.Load(), time.Since(back))

	for _, key := range unfinished {
		s.wantSum(services[1], key, 1)
	}
	s.await("health", func() bool { return services[1].Health(s.Context(), time.Hour) == nil })
}

// finishKey leaves key finished, with at least two entries. A retry may start a new log, because the outage lasts longer
// than IDs are kept.
func (s scene) finishKey(service *counters, key string) {
	s.resubmit(service, key, "open", add{N: 1})
	for n := 0; !s.Failed(); n++ {
		if s.resubmit(service, key, fmt.Sprint(n), add{N: closingAmount}).Offset > 0 {
			return
		}
	}
}

// resubmit repeats a command until it succeeds. Its deadline only keeps a test from hanging.
func (s scene) resubmit(service *counters, key, id string, command add) goferry.Result[add] {
	ctx, cancel := context.WithTimeout(s.Context(), 2*time.Minute)
	defer cancel()

	for {
		result, err := service.Submit(ctx, key, id, command)
		if err == nil {
			return result
		}
		if ctx.Err() != nil {
			s.Errorf("the request %s of %s has not succeeded: %v", id, key, err)
			return result
		}
		time.Sleep(10 * time.Millisecond)
	}
}
