package storetest

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

// FindingRows is a store that looks up rows by ID.
type FindingRows interface {
	Rows
	Find(ctx context.Context, key string, ids []string) (map[string]Entry, error)
	ReadFor(ctx context.Context, key string, ids []string) (Record, map[string]Entry, error)
}

// Finds checks that Find and ReadFor return exactly the stored rows of one key that they were asked for.
func Finds(t *testing.T, s FindingRows) {
	t.Helper()
	ctx := t.Context()

	// There are more rows than any engine looks up in one request. Every third is left out.
	var ids []string
	stored := map[string]Entry{}
	for n := range 400 {
		id := fmt.Sprint("é/", n)
		ids = append(ids, id)
		if n%3 != 0 {
			stored[id] = Entry{ID: id, N: n}
		}
	}
	put := func(key string, rows ...Entry) {
		t.Helper()
		for _, err := range s.Put(ctx, key, rows) {
			assert.Must(t, err)
		}
	}
	put("key", slices.Collect(maps.Values(stored))...)
	put("key", Entry{ID: ids[1], N: -1})
	put("other", Entry{ID: ids[0]}, Entry{ID: ids[1], N: -2})

	committed, err := s.Commit(ctx, "key", Record{}, Record{Behind: true})
	assert.Must(t, err)

	for _, asked := range [][]string{nil, ids[:1], ids[1:2], {ids[2], ids[1], ids[2]}, ids[:9], ids} {
		found, err := s.Find(ctx, "key", asked)
		assert.Must(t, err)

		want := maps.Clone(stored)
		maps.DeleteFunc(want, func(id string, _ Entry) bool { return !slices.Contains(asked, id) })
		if !maps.Equal(found, want) {
			t.Errorf("asked for %d IDs: got the rows %v, want %v", len(asked), found, want)
		}

		record, found, err := s.ReadFor(ctx, "key", asked)
		assert.Must(t, err)
		if record.Fence != committed.Fence || !record.Behind || !maps.Equal(found, want) {
			t.Errorf("read for %d IDs: got %+v and the rows %v, want %+v and %v", len(asked), record, found, committed, want)
		}
	}

	if record, found, err := s.ReadFor(ctx, "other", ids[:3]); record.Fence != 0 || len(found) != 2 || err != nil {
		t.Errorf("rows without a record: got %+v, %v, %v, want two rows", record, found, err)
	}
	if found, err := s.Find(ctx, "absent", ids[:3]); len(found) > 0 || err != nil {
		t.Errorf("a key without rows: got %v, %v, want nothing", found, err)
	}

	ended, cancel := context.WithCancel(ctx)
	cancel()
	if _, err := s.Find(ended, "key", ids[:3]); err == nil {
		t.Error("got no error after the context had ended")
	}
}
