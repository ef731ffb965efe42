package storetest

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/internal/assert"
)

// likeMemory makes random calls on a store of logs and on one in memory, and wants the same of
// both.
func likeMemory(t *testing.T, open func() Ledger) {
	rapid.Check(t, func(t *rapid.T) {
		m := &logModel{stores: pair[Ledger]{open(), memory.NewLogOf[Ledger]()}, logs: map[string][]pair[LedgerLog]{}}
		t.Repeat(map[string]func(*rapid.T){
			"commit":   m.commit,
			"move":     m.move,
			"unpark":   m.unpark,
			"register": m.register,
			"drop":     m.drop,
			"trim":     m.trim,
			"delete":   m.delete,
			"":         m.check,
		})
	})
}

// pair is what a store gave, and what memory did.
type pair[T any] struct{ got, want T }

type logModel struct {
	stores  pair[Ledger]
	touched string                       // The key of the last call.
	logs    map[string][]pair[LedgerLog] // All that were read, by key.
}

var (
	modelKeys   = []string{"a", "b"}
	modelViews  = []string{"one", "two"}
	modelPlaces = []int64{0, 1, 2, 3, 4, 5, 6, 7, 8}
	modelIDs    = []string{"0", "1", "2", "3", "4", "5", "6", "7"}
)

// draw returns a key and what was read of it: last, or some time ago.
func (m *logModel) draw(t *rapid.T) (key string, read pair[LedgerLog]) {
	key = rapid.SampledFrom(modelKeys).Draw(t, "key")
	m.touched = key
	known := append([]pair[LedgerLog]{{}}, m.logs[key]...)
	read = known[len(known)-1]
	if rapid.IntRange(0, 3).Draw(t, "stale") == 3 {
		read = rapid.SampledFrom(known).Draw(t, "read")
	}
	return key, read
}

// same checks that two errors have one class, and reports whether there is none.
func same(t *rapid.T, got, want error) bool {
	for _, class := range []error{backends.ErrConflict, backends.ErrRefused, backends.ErrUnknown, backends.ErrCommitted} {
		if errors.Is(got, class) != errors.Is(want, class) {
			t.Fatalf("got %v, want %v", got, want)
		}
	}
	return want == nil
}

func (m *logModel) commit(t *rapid.T) {
	key, read := m.draw(t)
	next := read
	for _, id := range rapid.SliceOfN(rapid.SampledFrom(modelIDs), 0, 3).Draw(t, "ids") {
		n := rapid.IntRange(1, 9).Draw(t, "n")
		next.got = next.got.Append(id, Entry{id, n}, next.got.State+n)
		next.want = next.want.Append(id, Entry{id, n}, next.want.State+n)
	}
	got, gotErr := m.stores.got.Commit(t.Context(), key, read.got, next.got)
	want, wantErr := m.stores.want.Commit(t.Context(), key, read.want, next.want)
	if same(t, gotErr, wantErr) {
		sameLog(t, got, want)
	}
}

func (m *logModel) move(t *rapid.T) {
	key, read := m.draw(t)
	view := rapid.SampledFrom(modelViews).Draw(t, "view")
	got, _ := read.got.Mark(view)
	want, _ := read.want.Mark(view)
	shown := rapid.Int64Range(0, read.want.Len+1).Draw(t, "shown")
	next := backends.Move{Shown: shown, Done: rapid.SliceOfN(rapid.Int64Range(0, 3), 0, 2).Draw(t, "done")}
	for _, pos := range rapid.SliceOfNDistinct(rapid.Int64Range(0, max(shown, 1)), 0, 2, rapid.ID).Draw(t, "left") {
		next.Left = append(next.Left, backends.Left{Pos: pos, Refusal: backends.Refusal{
			Since: time.UnixMilli(shown), Tries: int(shown), Parked: rapid.Bool().Draw(t, "parked"),
		}})
	}
	gotMoved, gotErr := m.stores.got.Move(t.Context(), key, got, next)
	wantMoved, wantErr := m.stores.want.Move(t.Context(), key, want, next)
	gotFence := gotMoved.Fence
	gotMoved.Fence, wantMoved.Fence = 0, 0
	if same(t, gotErr, wantErr) && (gotMoved != wantMoved || gotFence == got.Fence) {
		t.Fatalf("moved: got %+v after fence %d, want %+v", gotMoved, got.Fence, wantMoved)
	}
}

// unpark leaves entries out since now, by two clocks, so it shows them then.
func (m *logModel) unpark(t *rapid.T) {
	key, _ := m.draw(t)
	view := rapid.SampledFrom(modelViews).Draw(t, "view")
	for _, s := range []Ledger{m.stores.got, m.stores.want} {
		assert.Must(t, s.Unpark(t.Context(), key, view))
		log, err := s.Read(t.Context(), key)
		mark, ok := log.Mark(view)
		if err == nil && ok {
			_, err = s.Move(t.Context(), key, mark, backends.Move{Shown: mark.Shown, Done: modelPlaces})
		}
		assert.Must(t, err)
	}
}

func (m *logModel) register(t *rapid.T) {
	view := rapid.SampledFrom(modelViews).Draw(t, "view")
	assert.Must(t, errors.Join(m.stores.got.Register(t.Context(), view), m.stores.want.Register(t.Context(), view)))
}

func (m *logModel) drop(t *rapid.T) {
	view := rapid.SampledFrom(modelViews).Draw(t, "view")
	assert.Must(t, errors.Join(m.stores.got.Drop(t.Context(), view), m.stores.want.Drop(t.Context(), view)))
}

func (m *logModel) trim(t *rapid.T) {
	key, read := m.draw(t)
	before := rapid.Int64Range(-1, read.want.Len+1).Draw(t, "before")
	got, gotErr := m.stores.got.Trim(t.Context(), key, before)
	want, wantErr := m.stores.want.Trim(t.Context(), key, before)
	if same(t, gotErr, wantErr); got != want || errors.Is(gotErr, backends.ErrHeldUp) != errors.Is(wantErr, backends.ErrHeldUp) {
		t.Fatalf("trimmed: got %d, %v, want %d, %v", got, gotErr, want, wantErr)
	}
}

func (m *logModel) delete(t *rapid.T) {
	key, read := m.draw(t)
	same(t, m.stores.got.Delete(t.Context(), key, read.got), m.stores.want.Delete(t.Context(), key, read.want))
}

// check compares what was touched last, and the listings.
func (m *logModel) check(t *rapid.T) {
	key := m.touched
	got, gotErr := m.stores.got.ReadFor(t.Context(), key, modelIDs)
	want, wantErr := m.stores.want.ReadFor(t.Context(), key, modelIDs)
	assert.Must(t, errors.Join(gotErr, wantErr))
	sameLog(t, got, want)
	m.sameEntries(t, key)
	for _, id := range modelIDs {
		gotAt, gotOK := got.Find(id)
		if wantAt, wantOK := want.Find(id); gotAt != wantAt || gotOK != wantOK {
			t.Fatalf("%s: got %+v, %v, want %+v, %v", id, gotAt, gotOK, wantAt, wantOK)
		}
	}
	m.logs[key] = append(m.logs[key], pair[LedgerLog]{got, want})
	if got, want := m.listed(t, m.stores.got.Keys(t.Context())), m.listed(t, m.stores.want.Keys(t.Context())); !slices.Equal(got, want) {
		t.Fatalf("all keys: got %v, want %v", got, want)
	}
	for _, view := range modelViews {
		if got, want := m.listed(t, m.stores.got.Behind(t.Context(), view)), m.listed(t, m.stores.want.Behind(t.Context(), view)); !slices.Equal(got, want) {
			t.Fatalf("behind with %s: got %v, want %v", view, got, want)
		}
		if got, want := m.parked(t, m.stores.got, view), m.parked(t, m.stores.want, view); got != want {
			t.Fatalf("parked with %s: got %v, want %v", view, got, want)
		}
		got, gotErr := m.stores.got.Left(t.Context(), key, view)
		want, wantErr := m.stores.want.Left(t.Context(), key, view)
		if gotErr != nil || wantErr != nil || fmt.Sprint(got) != fmt.Sprint(want) {
			t.Fatalf("left out of %s: got %v, %v, want %v, %v", view, got, gotErr, want, wantErr)
		}
	}
}

func (m *logModel) sameEntries(t *rapid.T, key string) {
	all := func(s Ledger) (all []backends.At[string, Entry]) {
		for at, err := range s.Entries(t.Context(), key, 0, 1000) {
			assert.Must(t, err)
			all = append(all, at)
		}
		return all
	}
	if got, want := all(m.stores.got), all(m.stores.want); !slices.Equal(got, want) {
		t.Fatalf("entries: got %v, want %v", got, want)
	}
}

// parked returns the parked keys, and how many there are of these and others that are behind.
func (m *logModel) parked(t *rapid.T, s Ledger, view string) string {
	var all []string
	for parked, err := range s.Parked(t.Context(), view) {
		assert.Must(t, err)
		all = append(all, fmt.Sprint(parked.Key, parked.Tries))
	}
	slices.Sort(all)
	lag, err := s.Lag(t.Context(), view)
	return fmt.Sprint(all, lag.Pending, lag.Parked, err)
}

func (m *logModel) listed(t *rapid.T, all iter.Seq2[string, error]) (keys []string) {
	for key, err := range all {
		assert.Must(t, err)
		keys = append(keys, key)
	}
	slices.Sort(keys)
	return keys
}

func sameLog(t *rapid.T, got, want LedgerLog) {
	if fmt.Sprint(got.State, got.First, got.Len, sortedMarks(got)) != fmt.Sprint(want.State, want.First, want.Len, sortedMarks(want)) || (got.Fence == 0) != (want.Fence == 0) {
		t.Fatalf("got %+v, want %+v", got, want)
	}
}
