package storetest

import (
	"errors"
	"iter"
	"slices"
	"testing"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
)

// KindsApart has the same keys in two kinds of records of one database, and finishes and deletes
// those of one. A kind has a name that every database takes.
func KindsApart[E durable.Engine](t *testing.T, kind func(name string) E) {
	rows := func(e durable.Engine) *durable.RowStore[string, Log, string, Entry] {
		return durable.NewRows[string](e, Of, Entry.Ident)
	}
	for name, of := range map[string]func(durable.Engine) Subject{
		"views": func(e durable.Engine) Subject { return OfViews(durable.New[string](e, Show)) },
		"rows":  func(e durable.Engine) Subject { return OfRows(rows(e)) },
		"rows-at-once": func(e durable.Engine) Subject {
			return OfRowsBy(rows(e), (*durable.RowStore[string, Log, string, Entry]).ProjectRows)
		},
	} {
		// Not in parallel, so that a database can give the place of a deleted record to the next
		// one.
		t.Run(name, func(t *testing.T) {
			ours, theirs := of(kind(name)), of(kind(name+".other")) // The first name is the beginning of the other.
			other := enter(t, theirs, "k", 2)
			enter(t, theirs, "other", 3)
			first := enter(t, ours, "k", 1)
			wantHeld(t, ours, "k", 1, nil, []string{"k"}, []string{"k"})
			wantHeld(t, theirs, "k", 2, nil, []string{"k", "other"}, []string{"k", "other"})

			assert.Must(t, assert.Err(ours.Project(t.Context(), "k", first)))
			wantHeld(t, ours, "k", 1, []int{1}, []string{"k"}, nil)
			wantHeld(t, theirs, "k", 2, nil, []string{"k", "other"}, []string{"k", "other"})
			assert.Must(t, assert.Err(theirs.Project(t.Context(), "k", other)))

			read, err := ours.Read(t.Context(), "k")
			assert.Must(t, errors.Join(err, ours.Delete(t.Context(), "k", read)))
			wantHeld(t, ours, "k", 0, nil, nil, nil)
			wantHeld(t, theirs, "k", 2, []int{2}, []string{"k", "other"}, []string{"other"})
			if again := enter(t, ours, "k", 4); again.Fence == read.Fence || again.Fence == first.Fence {
				t.Errorf("created again: got fence %d, which the deleted record had", again.Fence)
			}
			wantHeld(t, ours, "k", 4, nil, []string{"k"}, []string{"k"})
		})
	}
	defer func() {
		if recover() == nil {
			t.Error("a kind got a name that not every database takes")
		}
	}()
	kind("a kind")
}

// enter creates a record with one entry that has the number n.
func enter(t *testing.T, s Subject, key string, n int) Record {
	t.Helper()
	next := Record{Body: Log{Entries: []Entry{{ID: "the same", N: n}}}, Behind: true}
	stored, err := s.Commit(t.Context(), key, Record{}, next)
	assert.Must(t, err)
	return stored
}

// wantHeld checks the number of the entry in the record of key, which is 0 if there is none, the
// numbers in its view, and the listings.
func wantHeld(t *testing.T, s Subject, key string, n int, view []int, keys, pending []string) {
	t.Helper()
	record, err := s.Read(t.Context(), key)
	held := 0
	for _, e := range record.Body.Entries {
		held = e.N
	}
	shown, shownErr := s.Shown(t.Context(), key)
	var numbers []int
	for _, e := range shown {
		numbers = append(numbers, e.N)
	}
	if err := errors.Join(err, shownErr); err != nil || held != n || !slices.Equal(numbers, view) {
		t.Errorf("got %d with view %v, %v, want %d with view %v", held, numbers, err, n, view)
	}
	for _, listing := range []struct {
		got  iter.Seq2[string, error]
		want []string
	}{{s.Keys(t.Context()), keys}, {s.PendingKeys(t.Context()), pending}} {
		assert.EqualSlices(t, collect(t, listing.got), listing.want)
	}
}
