package kit

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/schedule"
)

type (
	names  = backends.Record[[]string]
	shelf  = memory.RowStore[string, []string, string, string]
	topics struct {
		Subject[*shelf, *backends.Error, string, string, string, names, int]
	}
)

func itself(name string) string { return name }

// rowsOf yields the row of each entry, which is its name.
func rowsOf(log []string) iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		for _, name := range log {
			if !yield(name, name) {
				return
			}
		}
	}
}

// newShelf returns a store without a fault, whose inputs are the letters.
func newShelf(t *testing.T) *Store {
	t.Helper()
	return newTopics().open(t)
}

// newTopics returns the functions of a user for a store without a fault.
func newTopics() *topics {
	add := backends.Step(func(log []string, name string) ([]string, int, bool) {
		if at := slices.Index(log, name); at >= 0 {
			return log, at, false
		}
		return append(slices.Clip(log), name), len(log), true
	})
	commit := func(s *shelf, ctx context.Context, key string, read, next names) (names, error) {
		next.Behind = true
		return s.Commit(ctx, key, read, next)
	}
	s := &topics{}
	s.Subject = Subject[*shelf, *backends.Error, string, string, string, names, int]{
		Fold:    fold.New[*backends.Error](itself, (*shelf).Read, add, commit, schedule.Stop()),
		Pending: names.Pending,
		Failure: func() *backends.Error { return &backends.Error{Class: backends.ErrRefused} },
		Key:     func(n int) string { return fmt.Sprint("key", n) },
		Input:   func(_ string, n int) string { return string(rune('a' + n)) },
		Log:     func(r names) []string { return r.Body },
		View:    (*shelf).Rows, Keys: (*shelf).PendingKeys, Delete: (*shelf).Delete,
		Missing: (*shelf).Missing, Clear: (*shelf).Clear,
		Park: func(s *shelf, ctx context.Context, key string, read names) error {
			return s.Refuse(ctx, key, read, backends.Refusal{Since: time.Now(), Tries: 1, Parked: true})
		},
	}
	s.Of, s.Put = RowsOf(func(r names) iter.Seq2[string, string] { return rowsOf(r.Body) }, (*shelf).Put)
	return s
}

func (s *topics) open(t *testing.T) *Store {
	t.Helper()
	if err := s.Prepare(); err != nil {
		t.Fatal(err)
	}
	env := memory.NewRows[string](rowsOf, itself)
	store := s.Open(env)
	store.Reopen = func() *Store { return s.Open(env) }
	store.Second = store.Reopen
	return store
}

// TestScripts has what each script does to a store without a fault. A refused operation has a ! behind
// it. These are the operations in which a store can break the law of the script.
func TestScripts(t *testing.T) {
	t.Parallel()
	want := map[Law]string{
		Absent:          "list",
		Cursor:          "list and 13 before",
		ReadBack:        "w1 read, w1 commit a, w2 read, w1 commit abc, w2 read, w1 missing abc, w1 put c and 2 before, w1 clear abc, w2 read, w1 commit abcd, w2 read",
		StaleCommit:     "w1 read, w2 read, w1 commit a, w2 commit b!, w1 read, w2 read, w1 commit ac, w2 commit ad!, w2 read",
		Replay:          "w1 read, w1 commit ab, w1 read, w1 commit abc",
		Pure:            "w1 read, w1 commit a, w2 read, w1 read, w1 commit ab, w2 read, w1 read, w1 commit abc, w2 read, w1 read, w1 commit abcd, w2 read, w1 read, w1 commit abcde, w2 read, w1 read, w1 commit abcdef, w2 read, w1 read, w1 commit abcdefg, w2 read, w1 read, w1 commit abcdefgh, w2 read",
		Absences:        "w1 read, w1 commit abc, w1 missing abc, w1 put a and 1 before, w1 missing abc, w1 put b and 2 before, w1 missing abc, w1 put c and 3 before, w1 missing abc, w1 clear abc",
		PutAnswers:      "w1 read, w1 commit abc, w1 put abc and 2 before, w1 clear abc",
		Honest:          "w1 read, w1 commit ab, w1 missing ab, w1 put b and 1 before, w1 clear ab, w2 read, w2 read, w2 commit abc, w2 missing abc, w2 put c, w2 clear abc, list",
		StaleProjection: "w1 read, w1 commit a, w2 read, w2 commit ab, w1 missing a, w1 put a, w1 clear a!, w1 clear a!, w2 read, w2 missing ab, w2 put b, w2 clear ab, list",
		NewFence:        "w1 read, w1 commit a, w1 missing a, w1 put a, w1 clear a, w2 clear a!, w1 read, w1 commit ab, w2 clear a!, last sweeper read, last sweeper missing ab, last sweeper put b, last sweeper clear ab, list",
		Covered:         "w1 read, w1 commit a, w1 read, w1 commit ab, w1 read, w1 commit abc, w2 missing a, w2 put a, w2 clear a!, list, w2 missing ab, w2 put b, w2 clear ab!, list, w2 missing abc, w2 put c, w2 clear abc, list, last sweeper read, list",
		Forwards:        "w1 read, w1 commit a, w1 read, w1 commit ab, w1 read, w1 commit abc, w2 missing abc, w2 put c and 2 before, w2 clear abc, w1 missing abc, w1 clear abc!, w1 missing ab, w1 clear ab!, w1 missing a, w1 clear a!, list, w2 read, w2 commit abcd, w1 missing a, w1 clear a!, list, last sweeper read, last sweeper missing abcd, last sweeper put d, last sweeper clear abcd, list",
		Marker:          "w1 read, w1 commit a, w1 missing a, w1 put a, w1 clear a, w2 commit ab!, last sweeper read, list",
		Listed:          "w1 read, w1 commit a, list and 1 before, w1 commit ab, list and 1 before, w1 missing ab, w1 put b and 1 before, w1 clear ab, list and 1 before, w1 read, w1 commit abc, list and 3 before",
		Ended:           "w1 read, w1 commit a, w1 commit ab, w2 read, w2 put a, w2 read, w2 clear a, last sweeper read, last sweeper missing a, last sweeper clear a, list",
		Mangled:         "list and 79 before, w1 read, w1 commit abcdefghi... (48), w1 missing abcdefghi... (48), w1 put \u0090 and 47 before, w1 clear abcdefghi... (48), w1 read, w1 commit abcdefghi... (49), w1 read, w1 commit abcdefghi... (50), w1 read, w1 commit abcdefghi... (51), w1 read, w1 commit abcdefghi... (52), w1 read, w1 commit abcdefghi... (53), w1 read, w1 commit abcdefghi... (54), w1 read, w1 commit abcdefghi... (55), w1 read, w1 commit abcdefghi... (56), last sweeper read, last sweeper missing abcdefghi... (56), last sweeper put \u0098 and 7 before, last sweeper clear abcdefghi... (56), list",
		NewLife:         "w1 read, w1 commit a, w1 commit ab, w2 delete a!, w1 missing ab, w1 put b and 1 before, w1 clear ab, w1 read, w2 delete ab, list, w1 read, w1 commit c, w2 commit ad!, w2 clear a!, w2 delete a!, w2 commit abd!, w2 clear ab!, w2 delete ab!, w2 commit abd!, w2 clear ab!, w2 delete ab!, last sweeper read, last sweeper missing c, last sweeper put c, last sweeper clear c, list",
		Parked:          "w1 read, w1 commit a, w1 park a, list, w2 park a!, w1 read, w1 commit ab, list, w1 read, w1 park ab, w2 read, w2 missing ab, w2 put b and 1 before, w2 clear ab, list, w1 read, w1 commit abc, last sweeper read, last sweeper missing abc, last sweeper put c, last sweeper clear abc, list",
		Durable:         "w1 read, w1 commit a, w1 missing a, w1 put a, w1 clear a, w1 read, w1 commit ab, the store is closed and opened again, list, w1 read, w1 commit abc, last sweeper read, last sweeper missing abc, last sweeper put c and 1 before, last sweeper clear abc, list",
		Shared:          "w1 read, w2 (second handle) read, w1 commit a, w2 (second handle) commit b!, w1 read, w2 (second handle) read, w1 commit ac, w2 (second handle) commit ad!, w2 (second handle) read, w1 read, w1 missing ac, w1 put c and 1 before, w1 clear ac, w2 (second handle) read, w2 (second handle) commit ace, w1 read, w1 commit acef, w1 read, list, w1 read, w2 (second handle) read, w2 (second handle) commit acefg, w1 clear acef!, last sweeper read, last sweeper missing acefg, last sweeper put g and 2 before, last sweeper clear acefg, list",
	}
	for _, c := range checks() {
		var s *script
		store := tellListings(newShelf(t), func() { s.history.Steps = append(s.history.Steps, Step{Event: "list"}) })
		s = &script{session: newSession(store), ctx: t.Context(), law: c.law}
		s.w1, s.w2 = &writer{s, store, "w1"}, &writer{s, store, "w2"}
		c.run(s)
		if s.broken != nil {
			t.Errorf("%s: got %v, want no law broken", c.law.Name, s.broken)
		}
		if got := told(s.history); got != want[c.law] {
			t.Errorf("%s: got %q, want %q", c.law.Name, got, want[c.law])
		}
	}
}

// A store that panics breaks a law of every script. After that nothing is asked of it.
func TestScriptsOfAStoreThatPanics(t *testing.T) {
	t.Parallel()
	for _, c := range checks() {
		listed := false
		store := tellListings(newShelf(t), func() { listed = true })
		store.Read = func(context.Context, any) (any, error) { panic("no") }
		s := &script{session: newSession(store), ctx: t.Context(), law: c.law}
		s.w1, s.w2 = &writer{s, store, "w1"}, &writer{s, store, "w2"}
		if c.run(s); s.broken == nil || listed && c.law != Cursor { // The script of Cursor has a session for each key.
			t.Errorf("%s: got %v, and listed: %v", c.law.Name, s.broken, listed)
		}
	}
}

// tellListings calls tell when the pending keys of the store are listed, also after it was opened again.
func tellListings(store *Store, tell func()) *Store {
	list, reopen, second := store.PendingKeys, store.Reopen, store.Second
	store.PendingKeys = func(ctx context.Context) iter.Seq2[any, error] { tell(); return list(ctx) }
	store.Reopen = func() *Store { return tellListings(reopen(), tell) }
	store.Second = func() *Store { return tellListings(second(), tell) }
	return store
}

// told returns the steps of a history in words. Rows that are put one after the other are one step, and
// so are listings.
func told(h *History) string {
	var steps []string
	put := 0
	for i, step := range h.Steps {
		if put++; (step.Op == string(Put) || step.Event == "list") && i+1 < len(h.Steps) && h.Steps[i+1].Op == step.Op && h.Steps[i+1].Event == step.Event {
			continue
		}
		text := fmt.Sprint(step.Who, " ", step.Op, " ", step.Event)
		for _, id := range step.IDs[:min(9, len(step.IDs))] {
			text += id.(string)
		}
		if len(step.IDs) > 9 {
			text += fmt.Sprint("... (", len(step.IDs), ")")
		}
		if put > 1 {
			text += fmt.Sprint(" and ", put-1, " before")
		}
		if strings.HasPrefix(step.Answer, "not written") {
			text += "!"
		}
		steps, put = append(steps, strings.TrimSpace(text)), 0
	}
	return strings.Join(steps, ", ")
}
