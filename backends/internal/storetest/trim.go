package storetest

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
)

// wantTrimmed trims a log, and wants it to begin at first then, held up by a view unless that is
// "".
func wantTrimmed(t *testing.T, s Ledger, before, first int64, view string) {
	t.Helper()
	state := mustRead(t, s, "k").State
	got, err := s.Trim(t.Context(), "k", before)
	if view == "" && err != nil || view != "" && (!errors.Is(err, backends.ErrHeldUp) || !strings.Contains(err.Error(), view)) {
		t.Errorf("trim before %d: got %v, want it held up by %q", before, err, view)
	}
	if log := mustRead(t, s, "k"); got != first || log.First != first || log.State != state {
		t.Errorf("trim before %d: got %d, and a log from %d with state %d, want %d and %d", before, got, log.First, log.State, first, state)
	}
}

// trimmed trims a log as far as its views allow.
func trimmed(t *testing.T, s Ledger) {
	ctx := t.Context()
	if first, err := s.Trim(ctx, "k", 1); first != 0 || err != nil {
		t.Errorf("a key that is not held: got %d, %v, want nothing to happen", first, err)
	}
	mustRegister(t, s, "fast", "slow")
	log := mustPost(t, s, "k", LedgerLog{}, numbers(0, 10)...)
	wantTrimmed(t, s, 0, 0, "")
	fast, _ := log.Mark("fast")
	slow, _ := log.Mark("slow")
	fast, slow = mustMove(t, s, "k", fast, 10), mustMove(t, s, "k", slow, 3)
	wantTrimmed(t, s, 2, 2, "")
	wantTrimmed(t, s, 1, 2, "")
	wantTrimmed(t, s, 6, 3, `"slow" lacks the entry at 3`)
	wantEntries(t, s.Entries(ctx, "k", 0, 9), 3, numbers(3, 9)...)
	wantEntries(t, s.Entries(ctx, "k", 0, 2), 0)

	// A view that has left out an entry needs it again. It cannot leave out one that is gone.
	slow, err := s.Move(ctx, "k", slow, backends.Move{Shown: 10, Left: []backends.Left{{Pos: 5}, {Pos: 1}}})
	if left, leftErr := s.Left(ctx, "k", "slow"); err != nil || leftErr != nil || slow.Left != 1 || len(left) != 1 || left[0].Pos != 5 {
		t.Errorf("got %+v, %v, and %v, %v left out, want only the entry that is there", slow, err, left, leftErr)
	}
	wantTrimmed(t, s, 10, 5, `"slow" lacks the entry at 5`)
	assert.Must(t, assert.Err(s.Move(ctx, "k", slow, backends.Move{Shown: 10, Done: []int64{5}})))
	wantTrimmed(t, s, 100, 9, "")

	log = mustRead(t, s, "k", "e0", "e8", "e9", "e10")
	for _, want := range []backends.At[string, Entry]{
		{Pos: 0, ID: "e0", Trimmed: true}, {Pos: 8, ID: "e8", Trimmed: true}, {Pos: 9, ID: "e9", Entry: Entry{ID: "e9", N: 9}},
	} {
		if at, ok := log.Find(want.ID); at != want {
			t.Errorf("got %+v, %v, want %+v", at, ok, want)
		}
	}
	_, err = s.Commit(ctx, "k", log, posted(log, 10, 0))
	if !errors.Is(err, backends.ErrCommitted) {
		t.Errorf("an entry that was trimmed, once more: got %v, want it refused", err)
	}
	mustPost(t, s, "k", log, 10)
	wantEntries(t, s.Entries(ctx, "k", 0, 99), 9, 9, 10)
	if moved := mustMove(t, s, "k", fast, 11); moved.Behind {
		t.Errorf("got %+v, want all shown", moved)
	}

	// A late view begins where the log does, and holds it up until it is dropped.
	mustRegister(t, s, "late")
	late, _ := mustRead(t, s, "k").Mark("late")
	if late.First != 9 || late.Shown != 9 || !late.Behind {
		t.Errorf("a late view: got %+v, want it to begin at 9", late)
	}
	if late = mustMove(t, s, "k", late, 10); late.First != 9 {
		t.Errorf("a late view has moved: got %+v, want it to begin at 9", late)
	}
	slow, _ = mustRead(t, s, "k").Mark("slow")
	mustMove(t, s, "k", slow, 11)
	mustPost(t, s, "k", mustRead(t, s, "k"), 11, 12)
	for _, m := range mustRead(t, s, "k").Marks {
		if m.View != "late" {
			mustMove(t, s, "k", m, 13)
		}
	}
	wantTrimmed(t, s, 12, 10, "late")
	assert.Must(t, s.Drop(ctx, "late"))
	wantTrimmed(t, s, 12, 12, "")
}

// trimmedWhileRead trims a log of several pages after the first of its entries was read. The trim removes a part of
// the entries that are still to come, or all of them.
func trimmedWhileRead(t *testing.T, s Ledger) {
	const length = 3000
	for key, trim := range map[string]struct{ before, readTo int64 }{
		"a part":                {before: 2500, readTo: length},
		"the rest of the range": {before: 2500, readTo: 2400},
	} {
		mustPost(t, s, key, LedgerLog{}, numbers(0, length)...)

		next, conflicted := int64(0), false
		for at, err := range s.Entries(t.Context(), key, 0, trim.readTo) {
			if errors.Is(err, backends.ErrConflict) {
				conflicted = true
				break
			}
			if err != nil || at.Pos != next || at.Entry.N != int(next) {
				t.Fatalf("%s: got %+v, %v, want the entry at %d or a conflict", key, at, err, next)
			}
			if next == 0 {
				first, err := s.Trim(t.Context(), key, trim.before)
				assert.Must(t, err)
				assert.Equal(t, first, trim.before)
			}
			next++
		}

		if !conflicted && next != trim.readTo {
			t.Errorf("%s: got %d entries and no error, want all", key, next)
		}
	}
}

// trimmedBesideOthers trims a log all the time, while it grows, a view follows, and others are
// registered. Each of these begins somewhere, and has every entry from there on.
func trimmedBesideOthers(t *testing.T, s Ledger) {
	const last, late = 600, 12
	mustRegister(t, s, "early")
	log := mustPost(t, s, "k", LedgerLog{}, 0)
	var all sync.WaitGroup
	defer all.Wait()
	done := make(chan struct{})
	all.Go(func() {
		defer close(done)
		writeOn(t, s, log, last, "early")
	})
	all.Go(func() {
		for {
			if _, err := s.Trim(t.Context(), "k", last); err != nil && !errors.Is(err, backends.ErrHeldUp) {
				t.Errorf("trim: %v", err)
			}
			select {
			case <-done:
				return
			default:
			}
		}
	})
	for n := range late {
		view := fmt.Sprint("late", n)
		mustRegister(t, s, view)
		for range 3 {
			read := mustRead(t, s, "k")
			mark, ok := read.Mark(view)
			if !ok || mark.First > mark.Shown || read.First > mark.Shown {
				t.Fatalf("%s: got %+v, %v, in a log from %d", view, mark, ok, read.First)
			}
			wantEntries(t, s.Entries(t.Context(), "k", mark.Shown, read.Len), mark.Shown, numbers(int(mark.Shown), int(read.Len))...)
			mustMove(t, s, "k", mark, read.Len)
		}
		assert.Must(t, s.Drop(t.Context(), view))
	}
}

// deletedLogs deletes a log of several pages. Nothing of it is left, and nobody who has read it can
// write to the next one of the key.
func deletedLogs(t *testing.T, s Ledger) {
	ctx := t.Context()
	mustRegister(t, s, "view")
	mustPost(t, s, "other", LedgerLog{}, 1)
	first := mustPost(t, s, "k", LedgerLog{}, 0)
	log := mustPost(t, s, "k", first, numbers(1, 2500)...)
	marks := []backends.Mark{log.Marks[0]}
	for n := range int64(3) {
		marks = append(marks, mustMove(t, s, "k", marks[n], n+1))
	}
	mark, err := s.Move(ctx, "k", marks[3], backends.Move{Shown: 2000, Left: []backends.Left{{Pos: 1500}}})
	assert.Must(t, err)
	wantTrimmed(t, s, 1200, 1200, "")
	for _, stale := range []LedgerLog{{}, first} {
		wantClass(t, "a stale delete", s.Delete(ctx, "k", stale), backends.ErrConflict)
	}
	wantEntries(t, s.Entries(ctx, "k", 2498, 9999), 2498, 2498, 2499)
	if err := s.Delete(ctx, "k", log); err != nil {
		t.Fatalf("delete: got %v, want success", err)
	}
	gone := func() {
		t.Helper()
		if read := mustRead(t, s, "k", "e0"); read.Fence != 0 || read.Len != 0 || len(read.Marks) != 0 {
			t.Errorf("got %+v, want nothing", read)
		}
		wantEntries(t, s.Entries(ctx, "k", 0, 9999), 0)
		keys, behind := collect(t, s.Keys(ctx)), collect(t, s.Behind(ctx, "view"))
		if left, err := s.Left(ctx, "k", "view"); fmt.Sprint(keys, behind, left, err) != "[other] [other] [] <nil>" {
			t.Errorf("got the keys %v, %v behind, and %v, %v left out, want only the other key", keys, behind, left, err)
		}
		wantProgress(t, s, "view", 1, 1)
		wantClass(t, "once more", s.Delete(ctx, "k", log), backends.ErrConflict)
		_, err := s.Commit(ctx, "k", log, posted(log, 2500))
		wantClass(t, "a commit", err, backends.ErrConflict)
		_, err = s.Move(ctx, "k", mark, backends.Move{Shown: 2500})
		wantClass(t, "a move", err, backends.ErrConflict)
	}
	gone()

	next := mustPost(t, s, "k", LedgerLog{}, 2, 1, 0)
	wantMark(t, next, "view", 0, true)
	wantLog(t, s, "k", 2, 1, 0)
	moved := next.Marks[0]
	for n := range 6 {
		for _, old := range []backends.Fence{first.Fence, log.Fence} {
			if next.Fence == old {
				t.Errorf("after %d commits the new log has the fence of the old one", n+1)
			}
		}
		for _, old := range append(marks, mark) {
			_, err := s.Move(ctx, "k", old, backends.Move{Shown: old.Shown})
			wantClass(t, "a move of the old log", err, backends.ErrConflict)
		}
		next, moved = mustPost(t, s, "k", next, 10+n), mustMove(t, s, "k", moved, 1)
	}
	if err := s.Delete(ctx, "k", next); err != nil {
		t.Fatalf("delete: got %v, want success", err)
	}
	gone()
}

// deletedBesideOthers deletes a log again and again while others write to its key, and views are
// registered and dropped. What is there in the end is one log.
func deletedBesideOthers(t *testing.T, s Ledger) {
	const writers, each = 3, 40
	var all sync.WaitGroup
	for w := range writers {
		all.Go(func() {
			for n := range each {
				if _, err := summing.Provide(s).Call(t.Context(), "k", []Entry{{ID: fmt.Sprint(w, "-", n), N: 1}}); err != nil {
					t.Errorf("write: %v", err)
				}
			}
		})
	}
	all.Go(func() {
		for n := range 10 {
			view := fmt.Sprint("view", n%2)
			if err := errors.Join(s.Register(t.Context(), view), s.Drop(t.Context(), fmt.Sprint("view", (n+1)%2))); err != nil {
				t.Errorf("register and drop: %v", err)
			}
		}
	})
	deleted := 0
	for deleted < 10 && !t.Failed() {
		log := mustRead(t, s, "k")
		if log.Fence == 0 {
			log = mustPost(t, s, "k2", mustRead(t, s, "k2"), deleted)
			deleted++
			continue
		}
		err := s.Delete(t.Context(), "k", log)
		if err == nil {
			deleted++
		} else if !errors.Is(err, backends.ErrConflict) {
			t.Fatalf("delete: %v", err)
		}
	}
	all.Wait()
	log, next := mustRead(t, s, "k"), int64(0)
	ids := map[string]bool{}
	for at, err := range s.Entries(t.Context(), "k", 0, log.Len+1) {
		if err != nil || at.Pos != next || ids[at.ID] {
			t.Fatalf("got %+v, %v, twice: %v, want another entry at %d", at, err, ids[at.ID], next)
		}
		ids[at.ID] = true
		next++
	}
	if log.Len != next || log.State != int(next) {
		t.Errorf("got %d entries, length %d, and state %d", next, log.Len, log.State)
	}
	if len(log.Marks) > 1 || len(log.Marks) == 1 && log.Marks[0].View != "view1" {
		t.Errorf("got marks %+v, want only that of the last view", log.Marks)
	}
}
