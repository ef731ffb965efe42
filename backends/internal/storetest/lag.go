package storetest

import (
	"context"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
)

// moment is something that happened between two times.
type moment struct{ from, to time.Time }

// during returns when do ran, and waits until a clock of milliseconds shows that it is over.
func during(t *testing.T, do func()) moment {
	t.Helper()
	m := moment{from: time.Now()}
	do()
	m.to = time.Now()
	Until(t, "a later time", func() bool { return time.Since(m.to) > 2*time.Millisecond })
	return m
}

// wantLag checks that so many keys are pending, the oldest of them since a moment. A store may
// count in milliseconds.
func wantLag(t *testing.T, what string, lag func(context.Context) (backends.Lag, error), pending int64, since moment) {
	t.Helper()
	asked := time.Now()
	got, err := lag(t.Context())
	least, most := asked.Sub(since.to)-time.Millisecond, time.Since(since.from)+time.Millisecond
	if pending == 0 {
		least, most = 0, 0
	}
	if err != nil || got.Pending != pending || got.Age < least || got.Age > most {
		t.Errorf("%s: got a lag of %+v, %v, want %d keys for %v to %v", what, got, err, pending, least, most)
	}
}

// checkLag: a record counts from the commit that made it pending until it is projected, whatever is
// committed to it meanwhile (law StoredLag). s must be empty, and is empty afterwards.
func checkLag(t *testing.T, s Subject) {
	wantLag(t, "nothing", s.Lag, 0, moment{})
	var a, b Record
	first := during(t, func() { a = add(t, s, "a", Record{}, Entry{ID: "1"}) })
	second := during(t, func() { b = add(t, s, "b", Record{}, Entry{ID: "1"}) })
	a = add(t, s, "a", a, Entry{ID: "2"})
	wantLag(t, "two records", s.Lag, 2, first)
	mustProject(t, s, "a", a)
	wantLag(t, "one is projected", s.Lag, 1, second)
	third := during(t, func() { a = add(t, s, "a", read(t, s, "a"), Entry{ID: "3"}) })
	mustProject(t, s, "b", b)
	wantLag(t, "one is pending again", s.Lag, 1, third)
	for _, key := range []string{"a", "b"} {
		if err := s.Delete(t.Context(), key, read(t, s, key)); err != nil {
			t.Fatal(err)
		}
	}
	wantLag(t, "both are deleted", s.Lag, 0, moment{})
}

// lateViews is checkLag for logs. A view that comes further is late since then, unless it has left
// out entries (law StoredLag).
func lateViews(t *testing.T, s Ledger) {
	lag := func(ctx context.Context) (backends.Lag, error) { return s.Lag(ctx, "view") }
	mustRegister(t, s, "view", "other")
	wantLag(t, "nothing", lag, 0, moment{})
	var a LedgerLog
	first := during(t, func() { a = mustPost(t, s, "a", LedgerLog{}, 1, 2) })
	second := during(t, func() { mustPost(t, s, "b", LedgerLog{}, 1) })
	a = mustPost(t, s, "a", a, 3)
	wantLag(t, "two logs", lag, 2, first)
	mark, _ := a.Mark("view")
	third := during(t, func() { mark = mustMove(t, s, "a", mark, 1) })
	wantLag(t, "one has come further", lag, 2, second)
	other, _ := mustRead(t, s, "b").Mark("view")
	mustMove(t, s, "b", other, 1)
	wantLag(t, "the other one is complete", lag, 1, third)
	leave := func(move backends.Move) moment {
		return during(t, func() {
			var err error
			if mark, err = s.Move(t.Context(), "a", mark, move); err != nil {
				t.Fatal(err)
			}
		})
	}
	fourth := leave(backends.Move{Shown: 2, Left: []backends.Left{{Pos: 1}}})
	wantLag(t, "an entry is left out", lag, 1, fourth)
	leave(backends.Move{Shown: 3})
	wantLag(t, "it is left out still", lag, 1, fourth)
	leave(backends.Move{Shown: 3, Done: []int64{1}})
	wantLag(t, "it is shown", lag, 0, moment{})
}
