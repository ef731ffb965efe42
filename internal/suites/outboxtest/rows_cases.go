package outboxtest

import (
	"context"
	"fmt"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

func rejectsBadQueries(t *testing.T, s RowsStore) {
	s.book(t, "ann", 1, "a", "b")
	s.book(t, "bob", 1, "a", "b")

	cursorOf := func(key string, size int) string {
		_, next, err := s.Store.Page(t.Context(), key, outbox.PageQuery{Size: size})
		assert.Must(t, err)
		return next
	}
	assert.Equal(t, cursorOf("ann", 2), "")
	assert.Equal(t, cursorOf("ann", 1000), "")

	cursor := cursorOf("ann", 1)
	bad := map[string][]outbox.PageQuery{
		"size": {{}, {Size: -1}, {Size: 1001}, {Size: math.MaxInt}},
		"cursor": {
			{Size: 1, Cursor: cursorOf("bob", 1)},
			{Size: 1, Cursor: cursor, NewestFirst: true},
			{Size: 1, Cursor: cursor[:len(cursor)-4]},
			{Size: 1, Cursor: cursor + "AAAA"},
			{Size: 1, Cursor: "AA"},
			{Size: 1, Cursor: "1' OR 'a'='a"},
			{Size: 1, Cursor: strings.Repeat("A", 1<<20)},
		},
	}
	for cause, queries := range bad {
		for i, query := range queries {
			_, _, err := s.Store.Page(t.Context(), "ann", query)
			if !failure.IsBadInput(err) || !strings.Contains(err.Error(), cause) {
				t.Errorf("bad %s %d: got %v", cause, i, err)
			}
		}
	}

	// As JSON, an empty page is a list and not null.
	page, next, err := s.Store.Page(t.Context(), "nobody", outbox.PageQuery{Size: 1})
	if page == nil || len(page) > 0 || next != "" || err != nil {
		t.Errorf("the page of an unknown key is %#v, %q, %v", page, next, err)
	}
}

// expiresLongKeys needs several pages and transactions. It interrupts an expiry, and then runs two at once.
func expiresLongKeys(t *testing.T, s RowsStore) {
	long := s.book(t, "long", 2, descendingIDs(1200)...)
	s.book(t, "one page", 2, descendingIDs(50)...)
	s.book(t, "one more", 2, descendingIDs(51)...)
	assert.DeepEqual(t, s.walk(t, "long", outbox.PageQuery{Size: 450, NewestFirst: true}), long)

	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()

	removed, err := s.Store.Expire(ctx, func(key string, e entry) bool {
		if e.Row.After.Entries == 520 {
			interrupt()
		}
		return key == "long"
	})
	assert.ErrorIs(t, err, context.Canceled)
	s.wantRows(t, "long", long[removed:])

	var counts [2]int
	var errs [2]error
	var processes sync.WaitGroup
	for i, store := range []*outbox.Store[Receipt]{s.Store, s.Other} {
		processes.Go(func() { counts[i], errs[i] = store.Expire(t.Context(), upTo(1190)) })
	}
	processes.Wait()

	assert.Equal(t, errs, [2]error{})
	s.wantRows(t, "long", long[1190:])
	s.wantRows(t, "one page", nil)
	s.wantRows(t, "one more", nil)

	if total, want := removed+counts[0]+counts[1], 1190+50+51; total < want || total > want && !s.Fenced {
		t.Errorf("the calls have counted %d and %v rows, want %d together", removed, counts, want)
	}
}

// pagesAndExpiresBusyKey has a writer that never pauses.
func pagesAndExpiresBusyKey(t *testing.T, s RowsStore) {
	if s.Fenced {
		t.Skip("a removal that needs the fence may lose it every time")
	}
	first := s.book(t, "busy", 2, descendingIDs(120)...)

	var stop atomic.Bool
	var writer sync.WaitGroup
	defer writer.Wait()
	defer stop.Store(true)

	var later []entry
	writer.Go(func() {
		for !stop.Load() {
			id := fmt.Sprint("later ", len(later))
			outcomes, err := booking.Provide(s.Store).Call(t.Context(), "busy", []Payment{{ID: id}})
			if err != nil || outcomes[0].Err != nil {
				t.Errorf("a caller got %v, %v", outcomes, err)
				return
			}
			later = append(later, entry{ID: id, Row: outcomes[0].Result.Row})
		}
	})

	assert.DeepEqual(t, s.walk(t, "busy", outbox.PageQuery{Size: 70, NewestFirst: true})[:120], first)
	assert.Equal(t, assert.Value(s.Other.Expire(t.Context(), upTo(60))), 60)

	// This must end, although new rows are old at once.
	removed := assert.Value(s.Other.Expire(t.Context(), upTo(math.MaxInt)))

	stop.Store(true)
	writer.Wait()
	s.wantRows(t, "busy", later[removed-60:])
}

// sparesReusedKey replaces the rows that an expiry has just been shown by others with the same IDs.
func sparesReusedKey(t *testing.T, s RowsStore) {
	empty := []func(){func() { assert.Value(s.Other.Expire(t.Context(), upTo(math.MaxInt))) }}
	if s.Engine != nil {
		empty = append(empty, func() { s.deleteKey(t, "k") })
	}

	rows := s.book(t, "k", 1, "a", "b", "c")
	for i, emptyKey := range empty {
		removed, err := s.Store.Expire(t.Context(), func(_ string, e entry) bool {
			if e.ID == "c" {
				emptyKey()
				rows = s.book(t, "k", 2+i, "a", "b", "c")
			}
			return true
		})

		assert.Must(t, err)
		assert.Equal(t, removed, 0)
		assert.Equal(t, len(rows), 3)
		s.wantRows(t, "k", rows)
	}
}

func reportsUndecodableRows(t *testing.T, s RowsStore) {
	if s.Engine == nil {
		t.Skip("the rows are not encoded")
	}

	for _, key := range []string{"ann", "bob", "cy"} {
		s.book(t, key, 1, "before")
	}
	assert.Must(t, s.Engine.Put(t.Context(), "bob", []durable.StoredRow{{ID: "odd", Body: []byte(`{"After":"secret"}`)}}))
	after := s.book(t, "bob", 1, "after")

	removed, err := s.Store.Expire(t.Context(), upTo(math.MaxInt))
	assert.Equal(t, removed, 3)
	assert.ErrorIs(t, err, backends.ErrUndecodable)
	if text := err.Error(); !strings.Contains(text, "bob") || !strings.Contains(text, "odd") || strings.Contains(text, "secret") {
		t.Errorf("got %q, want the key and the ID, and no content", text)
	}

	page, next, err := s.Store.Page(t.Context(), "bob", outbox.PageQuery{Size: 1, NewestFirst: true})
	assert.Must(t, err)
	assert.DeepEqual(t, page, after)

	_, _, err = s.Store.Page(t.Context(), "bob", outbox.PageQuery{Size: 1, NewestFirst: true, Cursor: next})
	assert.ErrorIs(t, err, backends.ErrUndecodable)
}

func sparesWaitingRows(t *testing.T, s RowsStore) {
	ctx := t.Context()
	s.book(t, "k", 5, "written")

	// This commits without projecting.
	fold := booking.Fold
	read := assert.Value(fold.Read(s.Store, ctx, "k"))
	next, waiting, _ := fold.Step(read, Payment{ID: "waiting", Cents: 7})
	assert.Value(fold.Write(s.Other, ctx, "k", read, next))

	_, before, err := s.Store.Get(ctx, "k")
	assert.Must(t, err)
	assert.Equal(t, assert.Value(s.Store.Expire(ctx, upTo(math.MaxInt))), 1)

	_, after, err := s.Store.Get(ctx, "k")
	assert.Must(t, err)
	assert.Equal(t, after, before)

	again := s.book(t, "k", 1, "waiting", "written")
	assert.Equal(t, again[0].Row.After, Account{Entries: 3, Cents: 13})
	s.wantRows(t, "k", []entry{{Row: waiting.Row}, again[0]})
}
