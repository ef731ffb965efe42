package storetest

import (
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
)

// Pages checks what engines do page by page, with some more than two pages of it: all of it is done,
// and nothing is listed twice. rows returns how many rows the tables for logs have.
func Pages(t *testing.T, e Whole, rows func() int) {
	t.Helper()
	const many = 2010
	ctx := t.Context()
	var keys []string
	var entries []durable.StoredEntry
	var all sync.WaitGroup
	for n := range many {
		key := fmt.Sprintf("%05d", n)
		keys = append(keys, key)
		entries = append(entries, durable.StoredEntry{Pos: int64(n), ID: key, Body: []byte(key)})
		all.Go(func() {
			if _, _, err := e.CommitLog(ctx, key, 0, []byte{}, []durable.StoredEntry{{ID: "1", Body: []byte{}}}); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	fence, _, err := e.CommitLog(ctx, "long", 0, []byte{}, entries)
	assert.Must(t, err)
	keys = append(keys, "long")

	assert.Must(t, e.Register(ctx, "v"))
	if behind, logs, err := e.Progress(ctx, "v"); behind != many+1 || logs != many+1 || err != nil {
		t.Errorf("registered: got %d of %d behind, %v, want all", behind, logs, err)
	}
	wantPages(t, "logs", keys, func(from string) ([]string, string, error) { return e.ListLogs(ctx, from) })
	wantPages(t, "logs that are behind", keys, func(from string) ([]string, string, error) { return e.ListBehind(ctx, "v", false, from) })

	log, err := e.ReadLog(ctx, "long", nil)
	assert.Must(t, err)
	var left []backends.Left
	for n := range many - 1 {
		left = append(left, backends.Left{Pos: int64(n)})
	}
	mark, err := e.MoveMark(ctx, "long", log.Marks[0], backends.Move{Shown: many, Left: left})
	assert.Must(t, err)
	if got, err := e.Left(ctx, "long", "v"); len(got) != many-1 || err != nil {
		t.Errorf("got %d entries left out, %v, want %d", len(got), err, many-1)
	}
	var done []int64
	for _, l := range left[:many-5] {
		done = append(done, l.Pos)
	}
	_, err = e.MoveMark(ctx, "long", mark, backends.Move{Shown: many, Done: done})
	assert.Must(t, err)
	if first, lacking, err := e.TrimLog(ctx, "long", many); first != many-5 || lacking != "v" || err != nil {
		t.Errorf("trimmed: got %d, %q, %v, want all before the first that v lacks", first, lacking, err)
	}
	var identities []string
	for next := int64(0); next < many; next = int64(len(identities)) {
		some, err := e.Identities(ctx, "long", next, many)
		assert.Must(t, err)
		for _, entry := range some {
			identities = append(identities, entry.ID)
		}
		if len(some) == 0 {
			break
		}
	}
	if !slices.Equal(identities, keys[:many]) {
		t.Errorf("got %d identities, want %d in their order", len(identities), many)
	}

	before := rows()
	assert.Must(t, e.DeleteLog(ctx, "long", fence))
	if got, want := before-rows(), 1+many+1+4; got != want { // The log, its entries, its mark, and what this has left out.
		t.Errorf("deleted a log: got %d rows fewer, want %d", got, want)
	}
	before = rows()
	assert.Must(t, e.Drop(ctx, "v"))
	if got, want := before-rows(), many+1; got != want {
		t.Errorf("dropped a view: got %d rows fewer, want its marks and itself: %d", got, want)
	}
}

// wantPages checks that a listing lists all keys once, in any order.
func wantPages(t *testing.T, what string, want []string, list func(from string) (keys []string, next string, err error)) {
	t.Helper()
	var got []string
	for from, pages := "", 0; pages == 0 || from != ""; pages++ {
		keys, next, err := list(from)
		if err != nil || pages > len(want) {
			t.Fatalf("list %s: page %d: %v", what, pages, err)
		}
		got, from = append(got, keys...), next
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		t.Errorf("list %s: got %d keys, want each of %d once", what, len(got), len(want))
	}
}
