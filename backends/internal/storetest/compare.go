package storetest

import (
	"errors"
	"reflect"
	"slices"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
)

// Compared spoils views of both kinds, checks what a comparison with their records says, and removes
// rows under the fence of a record.
func Compared(t *testing.T, views Views, rows Rows) {
	t.Helper()
	ctx := t.Context()
	want := func(c backends.Comparison[string], err error) func(backends.Comparison[string]) {
		return func(want backends.Comparison[string]) {
			t.Helper()
			if !reflect.DeepEqual(c, want) || err != nil {
				t.Errorf("got %+v, %v, want %+v", c, err, want)
			}
		}
	}
	type is = backends.Comparison[string]
	commit := func(s Common, read Record, behind bool, entries ...Entry) Record {
		t.Helper()
		stored, err := s.Commit(ctx, "k", read, Record{Body: Log{Entries: entries}, Behind: behind})
		assert.Must(t, err)
		return stored
	}
	a, b, c := Entry{ID: "a", N: 1}, Entry{ID: "b", N: 2}, Entry{ID: "c", N: 3}

	want(views.Compare(ctx, "k", Record{}))(is{})
	read := commit(views, Record{}, false, a) // No marker says that there is no view.
	want(views.Compare(ctx, "k", read))(is{Entries: 1, Missing: []string{"k"}})
	assert.Must(t, views.Project(ctx, "k", read))
	read, _ = views.Read(ctx, "k")
	want(views.Compare(ctx, "k", read))(is{Entries: 1})
	want(views.Compare(ctx, "k", Record{}))(is{Orphaned: []string{"k"}})
	read = commit(views, read, false, a, b)
	want(views.Compare(ctx, "k", read))(is{Entries: 1, Different: []string{"k"}})
	want(views.Compare(ctx, "k", commit(views, read, true, a, b)))(is{Entries: 1, Late: []string{"k"}})

	old := commit(rows, Record{}, true, a, b, c)
	other := b
	other.N++
	assert.Must(t, errors.Join(rows.Put(ctx, "k", []Entry{other, {ID: "d/ü"}, {ID: "e"}})...))
	want(rows.Compare(ctx, "k", old))(is{Entries: 3, Late: []string{"a", "c"}, Different: []string{"b"}, Orphaned: []string{"d/ü", "e"}})
	held := commit(rows, old, true, a, b, c)
	if err := rows.RemoveRows(ctx, "k", old, []string{"d/ü"}); !errors.Is(err, backends.ErrConflict) {
		t.Errorf("rows removed under an old fence: got %v, want a conflict", err)
	}
	if err := rows.RemoveRows(ctx, "k", Record{}, []string{"d/ü"}); !errors.Is(err, backends.ErrConflict) {
		t.Errorf("rows removed without a record: got %v, want a conflict", err)
	}
	assert.Must(t, assert.Err(rows.ProjectRows(ctx, "k", held)))
	held, _ = rows.Read(ctx, "k")
	assert.Must(t, rows.RemoveRows(ctx, "k", held, []string{"d/ü", "b", "none"}))
	if after, err := rows.Read(ctx, "k"); after.Fence != held.Fence || after.Behind || err != nil {
		t.Errorf("got record %+v, %v after rows were removed, want it as it was", after, err)
	}
	want(rows.Compare(ctx, "k", held))(is{Entries: 3, Missing: []string{"b"}, Orphaned: []string{"e"}})
	assert.Must(t, assert.Err(rows.ProjectRows(ctx, "k", held)))
	if got, err := rows.Rows(ctx, "k"); !slices.Equal(got, []Entry{{ID: "e"}, a, c, b}) || err != nil {
		t.Errorf("got rows %v, %v, want the missing one after the others", got, err)
	}
}
