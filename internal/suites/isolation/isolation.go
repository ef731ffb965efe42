// Package isolation tests on any database that stuck keys harm only themselves
// (law IsolationOfKeys), and that a service recovers from faults by itself ([Recover],
// law RecoveryOfStores).
//
// Each case of [Run] runs a service with default settings, makes something hang for some keys, and checks
// that requests for other keys finish while it still hangs. It then removes the obstacle and checks
// that the stuck keys catch up.
package isolation

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/projected"
)

// Store is a database under test.
type Store struct {
	// Open returns an empty database with default settings, which it closes when t ends.
	Open func(t *testing.T) goferry.DB
	// Virtual runs the cases in virtual time, with more stuck keys and a bound on the delay.
	Virtual bool
	// TxViews make transactional views, by the name of their transaction type: see [TxView].
	TxViews map[string]func(hold Hold) goferry.View[Command]
	// Lock, unless it is nil, blocks the commits of existing keys inside a database from Open, as
	// another session would.
	Lock func(t *testing.T, db goferry.DB, keys []string) (release func())
}

// Command is the command of the service, and its event. It sends a message unless To is empty.
type Command struct{ To string }

// Hold blocks for a stuck key, until the obstacle is removed or ctx ends.
type Hold = func(ctx context.Context, key string) error

// TxView returns a view that only calls hold. It is for Store.TxViews.
func TxView[Tx any](hold Hold) goferry.View[Command] {
	return goferry.TxView("view", func(ctx context.Context, _ Tx, entries []goferry.Entry[Command]) error {
		return hold(ctx, entries[0].Key)
	})
}

// Run runs all cases as parallel subtests.
func Run(t *testing.T, store Store) {
	cases := map[string]func(*scene){
		"read":         func(s *scene) { stuckCalls(s, faults.Read) },
		"commit":       func(s *scene) { stuckCalls(s, faults.Commit) },
		"awaited view": stuckAwaitedView,
		"subscription": stuckSubscription,
		"destination":  stuckDestination,
	}
	if store.Virtual {
		cases["no free slot"] = noFreeSlot
	}
	if store.Lock != nil {
		cases["locked keys"] = lockedKeys
	}
	for name, view := range store.TxViews {
		cases["view in "+name] = func(s *scene) { stuckTxView(s, view) }
	}
	for name, test := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			run := func(t *testing.T) {
				s := newScene(t, store)
				test(s)
				s.wantRecovery()
			}
			if store.Virtual {
				synctest.Test(t, run)
			} else {
				run(t)
			}
		})
	}
}

func stuckCalls(s *scene, op faults.Op) {
	s.open()
	s.hang(op)
	s.submitStuck(s.many(), Command{})
	s.awaitHeld(256)
	s.wantHealthy(Command{})
}

// noFreeSlot finds the limit that the manual states: 1,024 stalled calls, and 256 that keep their slots.
func noFreeSlot(s *scene) {
	const limit = 1280
	keys := stuckKeys(limit)
	s.open()
	s.hang(faults.Commit)
	s.submitStuck(keys[1:], Command{})
	s.awaitHeld(limit - 1)
	s.wantHealthy(Command{})

	s.submitStuck(keys[:1], Command{})
	s.awaitHeld(limit)
	ctx, cancel := context.WithTimeout(s.t.Context(), 10*time.Second)
	defer cancel()
	if _, err := s.service.Submit(ctx, healthy, "waiting", Command{}); !errors.Is(err, context.DeadlineExceeded) {
		s.t.Errorf("beside %d stuck keys: got %v, want a timeout", limit, err)
	}
}

func lockedKeys(s *scene) {
	s.open()
	keys := stuckKeys(20)
	s.submitAll(keys, "first", Command{})
	s.onRelease(s.store.Lock(s.t, s.db, keys))
	s.submitStuck(keys, Command{})
	s.wantHealthy(Command{})
}

func stuckAwaitedView(s *scene) {
	s.open(goferry.AwaitedView("view", func(ctx context.Context, entries []goferry.Entry[Command]) error {
		return s.hold(ctx, entries[0].Key)
	}))
	s.submitStuck(s.many(), Command{})
	s.awaitHeld(256)
	s.wantHealthy(Command{})
	if !s.store.Virtual {
		return // On a busy machine, a commit may miss a real deadline.
	}
	ctx, cancel := context.WithTimeout(s.t.Context(), 5*time.Second)
	defer cancel()
	if got, err := s.submit(ctx, s.many()[0], "later", Command{}); err != nil || got.Status != projected.Committed || ctx.Err() != nil {
		s.t.Errorf("a stuck key: got %v, %v, want it committed before its deadline", got.Status, err)
	}
}

// stuckTxView has few stuck keys, because each may hold a single writer until its first timeout.
func stuckTxView(s *scene, view func(Hold) goferry.View[Command]) {
	s.open(view(s.hold))
	keys := stuckKeys(2)
	s.submitStuck(keys, Command{})
	s.awaitHeld(len(keys))
	for _, key := range keys {
		s.await("the commit of "+key, func() bool { return s.state(key) == 1 })
	}
	s.wantHealthy(Command{})
}

func stuckSubscription(s *scene) {
	s.open(goferry.Subscription("view", func(ctx context.Context, entry goferry.Entry[Command]) error {
		if !strings.HasPrefix(entry.Key, stuck) {
			s.handled.Store([2]string{entry.Key, entry.ID}, true)
		}
		return s.hold(ctx, entry.Key)
	}))
	s.submitAll(s.many(), "first", Command{})
	s.awaitHeld(1)
	s.wantHealthy(Command{})
	s.await("the subscription", func() bool {
		handled := 0
		for range s.handled.Range {
			handled++
		}
		return handled == healthyKeys*rounds
	})
}

// stuckDestination lets the healthy keys send to a stuck key first, and then to a healthy one.
func stuckDestination(s *scene) {
	s.open()
	s.hang(faults.Commit)
	s.submitAll(numbered(healthy, 100), "first", Command{To: stuck})
	s.awaitHeld(1)
	s.wantHealthy(Command{To: "destination"})
	s.await("the other messages", func() bool { return s.state("destination") == healthyKeys*rounds })
}
