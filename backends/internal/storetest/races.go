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

// race plays rounds, each of which runs two calls at once. It varies their offset by up to the duration
// of a call, so that one comes between any two transactions of the other, however fast the store is.
func race(t *testing.T, round func(n int, both func(a, b func() error))) {
	const rounds = 60
	var took [2]time.Duration // the least so far
	for n := 0; n < rounds && !t.Failed(); n++ {
		round(n, func(a, b func() error) {
			var calls sync.WaitGroup
			offset := took[n%2] * time.Duration(n/2%10) / 10
			for i, call := range []func() error{a, b} {
				calls.Go(func() {
					if i != n%2 {
						time.Sleep(offset)
					}
					began := time.Now()
					assert.NoError(t, except(call(), backends.ErrHeldUp))
					if d := time.Since(began); n == 0 || d < took[i] {
						took[i] = d
					}
				})
			}
			calls.Wait()
		})
	}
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

// L46 and L47: a checkpoint advances to the end of a log that is growing.
func moveRacesCommit(t *testing.T, s Ledger) {
	mustRegister(t, s, "view")
	mustPost(t, s, "k", LedgerLog{}, 0)
	race(t, func(_ int, both func(a, b func() error)) {
		log := mustRead(t, s, "k")
		both(moving(t, s, log), committing(t, s, log))
		wantPending(t, s, "view", log.Len)
	})
}

// L48: a view is registered while a log is created.
func registerRacesCommit(t *testing.T, s Ledger) {
	race(t, func(n int, both func(a, b func() error)) {
		view := fmt.Sprint("view", n)
		both(func() error { return s.Register(t.Context(), view) }, committing(t, s, LedgerLog{}))
		wantPending(t, s, view, 0)
		assert.Must(t, s.Delete(t.Context(), "k", mustRead(t, s, "k")))
	})
}

// L52: a view skips an entry that is being trimmed. Either the skip or the trim must yield.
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

// L53: a log is deleted while it grows. Only one of the two may succeed.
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
