package storetest

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
)

// race plays rounds, each of which runs two calls at once. The calls take turns to lead. The other call follows after
// a delay of up to the leader's duration, so that it comes between any two of the leader's transactions.
//
// The first rounds have no delay, because a timer cannot reach the leader's first wait if that is short. An idle process
// rounds a sleep up to a millisecond, or until a reply wakes it, and by then the leader can run too.
func race(t *testing.T, round func(n int, both func(a, b func() error))) {
	const (
		undelayed = 10 // rounds for each leader
		delayed   = 20
	)

	var fastest [2]time.Duration // of each call as the leader; a follower may fail early
	for n := 0; n < 2*(undelayed+delayed) && !t.Failed(); n++ {
		leader, turn := n%2, n/2
		delay := fastest[leader] * time.Duration(max(turn-undelayed, 0)) / delayed

		round(n, func(a, b func() error) {
			calls := [2]func() error{a, b}
			took := overlap(t, calls[leader], calls[1-leader], delay)
			if turn == 0 || took < fastest[leader] {
				fastest[leader] = took
			}
		})
	}
}

// overlap calls lead, and follow after delay. It waits for both, and returns how long lead took.
//
// lead runs on the caller's goroutine, so that the scheduler does not choose which call begins. Without a delay, follow
// is the next to run when lead first waits, even on one core.
func overlap(t *testing.T, lead, follow func() error, delay time.Duration) time.Duration {
	var follower sync.WaitGroup
	defer follower.Wait()

	began := time.Now()
	follower.Go(func() {
		time.Sleep(delay - time.Since(began))
		assert.NoError(t, except(follow(), backends.ErrHeldUp))
	})

	assert.NoError(t, except(lead(), backends.ErrHeldUp))
	return time.Since(began)
}

func except(err, allowed error) error {
	if errors.Is(err, allowed) {
		return nil
	}
	return err
}

func committing(t *testing.T, s Ledger, log LedgerLog) func() error {
	return func() error { return assert.Err(s.Commit(t.Context(), "k", log, posted(log, int(log.Len)))) }
}

func moving(t *testing.T, s Ledger, log LedgerLog, left ...backends.Left) func() error {
	return func() error {
		return assert.Err(s.Move(t.Context(), "k", log.Marks[0], backends.Move{Shown: log.Len, Left: left}))
	}
}

func wantPending(t *testing.T, s Ledger, view string, shown int64) {
	t.Helper()
	wantMark(t, mustRead(t, s, "k"), view, shown, true)
	assert.EqualSlices(t, collect(t, s.Behind(t.Context(), view)), []string{"k"})
}

// Laws MonotonicCheckpoints and DiscoverableBacklog: a checkpoint advances to the end of a log that is growing.
func moveRacesCommit(t *testing.T, s Ledger) {
	mustRegister(t, s, "view")
	mustPost(t, s, "k", LedgerLog{}, 0)
	race(t, func(_ int, both func(a, b func() error)) {
		log := mustRead(t, s, "k")
		both(moving(t, s, log), committing(t, s, log))
		wantPending(t, s, "view", log.Len)
	})
}

// Law EveryViewTracked: a view is registered while a log is created.
func registerRacesCommit(t *testing.T, s Ledger) {
	race(t, func(n int, both func(a, b func() error)) {
		view := fmt.Sprint("view", n)
		both(func() error { return s.Register(t.Context(), view) }, committing(t, s, LedgerLog{}))
		wantPending(t, s, view, 0)
		assert.Must(t, s.Delete(t.Context(), "k", mustRead(t, s, "k")))
	})
}

// Law SafeTrimming: a view skips an entry that is being trimmed. Either the skip or the trim must yield.
func skipRacesTrim(t *testing.T, s Ledger) {
	mustRegister(t, s, "view")
	race(t, func(n int, both func(a, b func() error)) {
		log := mustPost(t, s, "k", mustRead(t, s, "k"), 2*n, 2*n+1)
		mark, err := s.Move(t.Context(), "k", log.Marks[0], backends.Move{Shown: log.Len, Done: []int64{max(log.Len-4, 0)}})
		assert.Must(t, err)
		log.Marks = []backends.Mark{mark}
		both(moving(t, s, log, backends.Left{Pos: log.Len - 2}), func() error { return assert.Err(s.Trim(t.Context(), "k", log.Len)) })
		left, err := s.Left(t.Context(), "k", "view")
		if first := mustRead(t, s, "k").First; err != nil || slices.ContainsFunc(left, func(l backends.Left) bool { return l.Pos < first }) {
			t.Errorf("got %v, %v skipped in a log from %d, want skipped entries to stay", left, err, first)
		}
	})
}

// Law AtomicDeletion: a log is deleted while it grows. Only one of the two may succeed.
func deleteRacesCommit(t *testing.T, s Ledger) {
	race(t, func(n int, both func(a, b func() error)) {
		log := mustPost(t, s, "k", mustRead(t, s, "k"), -1-n)
		var deleted, committed error
		both(func() error { deleted = s.Delete(t.Context(), "k", log); return except(deleted, backends.ErrConflict) },
			func() error { committed = committing(t, s, log)(); return except(committed, backends.ErrConflict) })
		if deleted == nil && committed == nil {
			t.Error("a commit and a deletion of the same log both succeeded")
		}
	})
}
