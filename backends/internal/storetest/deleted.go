package storetest

import (
	"errors"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
)

// Deleted checks what the documentation of Delete says. After it, a late retry of an entry creates
// the record again, a put writes its rows, and ProjectRows fails and writes none.
func Deleted(t *testing.T, s Rows) {
	t.Helper()
	ctx := t.Context()
	late := Entry{ID: "late"}
	commit := func(read Record) Record {
		t.Helper()
		body, _, changed := With(read.Body, late)
		if !changed {
			t.Fatalf("got %+v, want a record without the entry", read)
		}
		stored, err := s.Commit(ctx, "deleted", read, Record{Body: body, Behind: true})
		assert.Must(t, err)
		return stored
	}
	first := commit(Record{})
	assert.Must(t, s.Delete(ctx, "deleted", first))
	if _, err := s.ProjectRows(ctx, "deleted", first); !errors.Is(err, backends.ErrConflict) {
		t.Errorf("a projection of what is deleted: got %v, want a conflict", err)
	}
	if rows, err := s.Rows(ctx, "deleted"); len(rows) != 0 || err != nil {
		t.Errorf("got rows %v, %v, want none after a conflict", rows, err)
	}
	if errs := s.Put(ctx, "deleted", []Entry{late, late}); len(errs) != 2 || errors.Join(errs...) != nil {
		t.Errorf("a put of a row twice to what is deleted: got %v, want two successes", errs)
	}
	if rows, err := s.Rows(ctx, "deleted"); len(rows) != 1 || err != nil {
		t.Errorf("got rows %v, %v: the documentation says that the put's row stays", rows, err)
	}
	held, err := s.Read(ctx, "deleted")
	if err != nil || held.Fence != 0 {
		t.Fatalf("got %+v, %v, want no record", held, err)
	}
	again := commit(held) // The late retry.
	if again.Fence == first.Fence {
		t.Errorf("the fence %d came back", again.Fence)
	}
}
