package storetest

import (
	"context"
	"errors"
	"iter"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
)

// refused is a refusal as it is found again in every store.
var refused = backends.Refusal{Since: time.UnixMilli(1_700_000_000_123), Tries: 3, Cause: `no such "account"`}

func sameRefusal(a, b backends.Refusal) bool {
	return a.Since.Equal(b.Since) && a.Tries == b.Tries && a.Cause == b.Cause && a.Parked == b.Parked
}

// parkedKeys returns what a store says of each parked key.
func parkedKeys(t *testing.T, all iter.Seq2[backends.Parked[string], error]) map[string]backends.Refusal {
	t.Helper()
	found := map[string]backends.Refusal{}
	for parked, err := range all {
		if err != nil {
			t.Fatalf("parked: got %v, want keys", err)
		}
		found[parked.Key] = parked.Refusal
	}
	return found
}

func mustRefuse(t *testing.T, s Subject, key string, record Record, next backends.Refusal) Record {
	t.Helper()
	if err := s.Refuse(t.Context(), key, record, next); err != nil {
		t.Fatalf("refuse: got %v, want success", err)
	}
	now := read(t, s, key)
	if now.Fence == record.Fence || !sameRefusal(now.Refusal(), next) || !now.Behind {
		t.Fatalf("refused: got %+v, want it pending, with %+v and a new fence", now, next)
	}
	return now
}

// checkParked: a refusal is kept with its record, under the fence of that, and a parked record waits
// for nobody until a commit or a person lists it again (laws UniqueFences, ParkingBudget and
// ParkingLosesNothing). s must be empty, and is empty afterwards.
func checkParked(t *testing.T, s Subject) {
	ctx := t.Context()
	want := func(what string, pending bool, parked int64) {
		t.Helper()
		lag, err := s.Lag(ctx)
		if isPending(t, s, "a") != pending || lag.Pending != map[bool]int64{true: 1}[pending] || lag.Parked != parked || err != nil {
			t.Errorf("%s: got %+v, %v, want it listed: %v, and %d parked", what, lag, err, pending, parked)
		}
		if all := parkedKeys(t, s.Parked(ctx)); int64(len(all)) != parked || parked == 1 && !sameRefusal(all["a"], read(t, s, "a").Refusal()) {
			t.Errorf("%s: got %+v parked, want %d", what, all, parked)
		}
	}
	conflict := func(what string, record Record) {
		t.Helper()
		if err := s.Refuse(ctx, "a", record, refused); !errors.Is(err, backends.ErrConflict) {
			t.Errorf("%s: got %v, want a conflict", what, err)
		}
	}
	conflict("no record", Record{})
	first := add(t, s, "a", Record{}, Entry{ID: "1"})
	tried := mustRefuse(t, s, "a", first, refused)
	conflict("a record that has changed", first)
	want("refused", true, 0)
	given := refused
	given.Parked = true
	given.Tries++
	parked := mustRefuse(t, s, "a", tried, given)
	want("parked", false, 1)

	// A commit lists it again, also one that has nothing for the view, and it is late since then.
	var stored Record
	since := during(t, func() {
		var err error
		if stored, err = s.Commit(ctx, "a", parked, Record{Body: parked.Body}); err != nil {
			t.Fatal(err)
		}
	})
	given.Parked = false
	if !stored.Behind || !sameRefusal(stored.Refusal(), given) || !sameRefusal(read(t, s, "a").Refusal(), given) {
		t.Errorf("a commit to a parked record: got %+v, and %+v read, want it pending, with its refusal", stored, read(t, s, "a"))
	}
	want("committed to", true, 0)
	wantLag(t, "committed to", s.Lag, 1, since)

	// A person lists it again, and nothing is left of its refusal.
	given.Parked = true
	mustRefuse(t, s, "a", stored, given)
	since = during(t, func() { unparked(t, s, "a") })
	want("unparked", true, 0)
	wantLag(t, "unparked", s.Lag, 1, since)
	now := read(t, s, "a")
	if now.Refused != nil {
		t.Errorf("unparked: got %+v, want no refusal", now.Refused)
	}
	unparked(t, s, "a")
	unparked(t, s, "nothing")
	if again := read(t, s, "a"); again.Fence != now.Fence || read(t, s, "nothing").Fence != 0 {
		t.Errorf("unparked again: got %+v, want %+v as it was", again, now)
	}

	// A projection takes the refusal away, and forgets that it was parked.
	mustProject(t, s, "a", mustRefuse(t, s, "a", now, given))
	want("projected", false, 0)
	now = read(t, s, "a")
	if now.Refused != nil || now.Behind {
		t.Errorf("projected: got %+v, want it complete, without a refusal", now)
	}
	conflict("a record that is not pending", now)
	now = add(t, s, "a", now, Entry{ID: "2"})
	now = mustRefuse(t, s, "a", mustRefuse(t, s, "a", now, refused), backends.Refusal{})
	if err := s.Delete(ctx, "a", mustRefuse(t, s, "a", now, given)); err != nil {
		t.Fatal(err)
	}
	want("deleted", false, 0)
}

func unparked(t *testing.T, s interface {
	Unpark(ctx context.Context, key string) error
}, key string) {
	t.Helper()
	if err := s.Unpark(t.Context(), key); err != nil {
		t.Errorf("unpark %s: got %v, want success", key, err)
	}
}

// parkedEntries: a view that lacks only entries that are parked is behind, and not listed, until a
// commit or a person lists the key again (laws DiscoverableBacklog, ParkingBudget and
// ParkingLosesNothing).
func parkedEntries(t *testing.T, s Ledger) {
	ctx := t.Context()
	lag := func(ctx context.Context) (backends.Lag, error) { return s.Lag(ctx, "view") }
	mustRegister(t, s, "view", "other")
	log := mustPost(t, s, "k", LedgerLog{}, numbers(0, 4)...)
	mark, _ := log.Mark("view")
	move := func(next backends.Move) moment {
		t.Helper()
		return during(t, func() {
			var err error
			if mark, err = s.Move(ctx, "k", mark, next); err != nil {
				t.Fatalf("move: got %v, want success", err)
			}
		})
	}
	// Lag counts a key with a parked entry also while it is pending. Parked lists it only when it is not.
	want := func(what string, pending, parked int64, since moment) {
		t.Helper()
		wantLag(t, what, lag, pending, since)
		now, _ := lag(ctx)
		found := parkedKeys(t, s.Parked(ctx, "view"))
		if listed := collect(t, s.Behind(ctx, "view")); int64(len(listed)) != pending || now.Parked != parked || int64(len(found)) != max(parked-pending, 0) {
			t.Errorf("%s: got %v listed, %+v, and %+v parked, want %d and %d", what, listed, now, found, pending, parked)
		}
		if stored, _ := mustRead(t, s, "k").Mark("view"); stored != mark && mark.Fence != 0 {
			t.Errorf("%s: got the mark %+v, and %+v read", what, mark, stored)
		}
		wantProgress(t, s, "view", min(pending+parked, 1), 1)
	}
	gone := refused
	gone.Parked = true
	waiting := move(backends.Move{Shown: 4, Left: []backends.Left{{Pos: 1, Refusal: gone}, {Pos: 2, Refusal: refused}}})
	want("one of two is parked", 1, 1, waiting)
	move(backends.Move{Shown: 4, Left: []backends.Left{{Pos: 2, Refusal: gone}}})
	want("both are", 0, 1, moment{})
	if why := parkedKeys(t, s.Parked(ctx, "view"))["k"]; !sameRefusal(why, gone) || !mark.Behind || mark.Left != 2 {
		t.Errorf("got %+v for %+v, want a mark that is behind, and why", why, mark)
	}
	if others := collect(t, s.Behind(ctx, "other")); len(others) != 1 {
		t.Errorf("another view: got %v listed, want k", others)
	}

	committed := during(t, func() { log = mustPost(t, s, "k", log, 4, 5) })
	want("committed to", 1, 1, committed)
	further := move(backends.Move{Shown: 5})
	want("come further", 1, 1, further)
	move(backends.Move{Shown: 6})
	want("complete but for them", 0, 1, moment{})

	old := mark
	mark.Fence = 0 // It is not known here what Unpark makes of it.
	unpark := func(key, view string) moment {
		t.Helper()
		return during(t, func() {
			if err := s.Unpark(ctx, key, view); err != nil {
				t.Errorf("unpark %s of %s: got %v, want success", key, view, err)
			}
		})
	}
	since := unpark("k", "view")
	want("unparked", 1, 0, since)
	left, err := s.Left(ctx, "k", "view")
	if err != nil || len(left) != 2 || left[0].Parked || left[0].Tries != 0 || left[0].Since.Before(since.from.Truncate(time.Millisecond)) || left[0].Cause != gone.Cause {
		t.Errorf("unparked: got %+v, %v, want both as if just left out", left, err)
	}
	now := mustRead(t, s, "k")
	unpark("k", "view")
	unpark("k", "other")
	unpark("k", "unknown")
	unpark("nothing", "view")
	again := mustRead(t, s, "k")
	for _, before := range now.Marks { // In any order.
		if mark, _ := again.Mark(before.View); mark != before {
			t.Errorf("unparked again: got %+v, want %+v as it was", mark, before)
		}
	}
	_, err = s.Move(ctx, "k", old, backends.Move{Shown: 6})
	wantClass(t, "a move that has not seen it", err, backends.ErrConflict)
	mark, _ = mustRead(t, s, "k").Mark("view")
	move(backends.Move{Shown: 6, Done: []int64{1, 2}})
	want("shown", 0, 0, moment{})
}
