package memory_test

import (
	"context"
	"errors"
	"iter"
	"math"
	"slices"
	"sync"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/sim"
)

func TestKitOfViews(t *testing.T) {
	t.Parallel()
	type store = memory.Store[string, []string, []string]
	kit := sim.ForViewStore(func(*testing.T) *store { return storetest.MemoryNames() }, (*store).View)
	kit.VirtualTime = true
	kit.Test(t)
}

func TestKitOfRows(t *testing.T) {
	t.Parallel()
	type store = memory.RowStore[string, []string, string, string]
	kit := sim.ForRowStore(func(*testing.T) *store { return storetest.MemoryNameRows() }, (*store).Rows)
	kit.VirtualTime = true
	kit.Test(t)
}

func TestStore(t *testing.T) {
	t.Parallel()
	type nothing struct{}
	storetest.Test(t, storetest.Kinds(
		func(nothing) storetest.Views { return memory.New[string](storetest.Show) }, newRows[nothing],
	), func(*testing.T) nothing { return nothing{} })
}

func newRows[DB any](DB) *memory.RowStore[string, storetest.Log, string, storetest.Entry] {
	return memory.NewRows[string](storetest.Of, storetest.Entry.Ident)
}

func TestNilFunctionsPanic(t *testing.T) {
	t.Parallel()
	of := sim.EachName
	tests := []struct {
		want string
		make func()
	}{
		{"memory: New: view is nil", func() { memory.New[string, int, int](nil) }},
		{"memory: NewRows: of is nil", func() { memory.NewRows[string, int, int, int](nil, nil) }},
		{"memory: NewRows: id is nil", func() { memory.NewRows[string](of, nil) }},
	}
	for _, tt := range tests {
		assert.Equal[any](t, assert.Recovered(tt.make), tt.want)
	}
}

// If the user's functions panic, nothing is written, and the store can still be used.
func TestPanickingViewLeavesTheStore(t *testing.T) {
	t.Parallel()
	panics := true
	bomb := func() {
		if panics {
			panic("bomb")
		}
	}
	views := memory.New[string](func(n int) int { bomb(); return n })
	rows := memory.NewRows[string](
		func(n int) iter.Seq2[int, int] {
			bomb()
			return slices.All(make([]int, n))
		},
		func(row int) int { bomb(); return row })
	ctx := t.Context()
	stored, _ := views.Commit(ctx, "k", backends.Record[int]{}, backends.Record[int]{Body: 1, Behind: true})
	tests := []struct {
		name string
		call func() error
	}{
		{"project", func() error { return views.Project(ctx, "k", stored) }},
		{"missing", func() error { _, err := rows.Missing(ctx, "k", stored); return err }},
		{"put", func() error { return errors.Join(rows.Put(ctx, "k", []int{0, 1})...) }},
	}
	for _, tt := range tests {
		if got := assert.Recovered(func() { tt.call() }); got != "bomb" {
			t.Errorf("%s: got panic %v, want bomb", tt.name, got)
		}
	}
	if held, err := views.Read(ctx, "k"); held != stored || err != nil {
		t.Errorf("got %v, %v after the panics, want %v", held, err, stored)
	}
	if _, ok, _ := views.View(ctx, "k"); ok {
		t.Error("got a view after a panic, want none")
	}
	if got, err := rows.Rows(ctx, "k"); len(got) > 0 || err != nil {
		t.Errorf("got rows %v, %v after a panic, want none", got, err)
	}
	panics = false
	for _, tt := range tests {
		if err := tt.call(); err != nil {
			t.Errorf("%s after the panics: %v", tt.name, err)
		}
	}
}

// The user's functions call the store. If a lock were held while they run, the test would never
// end.
func TestUserFunctionsMayUseTheStore(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	var views *memory.Store[string, int, int]
	views = memory.New[string](func(n int) int {
		held, _ := views.Read(ctx, "k")
		return held.Body
	})
	stored, _ := views.Commit(ctx, "k", backends.Record[int]{}, backends.Record[int]{Body: 7, Behind: true})
	assert.NoError(t, views.Project(ctx, "k", stored))
	if got, _, _ := views.View(ctx, "k"); got != 7 {
		t.Errorf("got view %v, want 7", got)
	}
	var rows *memory.RowStore[string, []string, string, string]
	look := func() { rows.Rows(ctx, "k") }
	rows = memory.NewRows[string](
		func(log []string) iter.Seq2[string, string] { look(); return sim.EachName(log) },
		func(row string) string { look(); return row })
	if errs := rows.Put(ctx, "k", []string{"a"}); errs[0] != nil {
		t.Error(errs[0])
	}
	if missing, err := rows.Missing(ctx, "k", storetest.NameRecord{Body: []string{"a", "b"}}); !slices.Equal(missing, []string{"b"}) {
		t.Errorf("got missing %v, %v, want [b]", missing, err)
	}
}

// A loop over a listing changes the store, and another one ends early.
func TestListingsAreSnapshots(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	store := memory.New[int](func(n int) int { return n })
	mark := func(key int) {
		assert.NoError(t, assert.Err(store.Commit(ctx, key, backends.Record[int]{}, backends.Record[int]{Behind: true})))
	}
	for key := range 3 {
		mark(key)
	}
	for _, list := range []func(context.Context) iter.Seq2[int, error]{store.PendingKeys, store.Keys} {
		listing, before := list(ctx), 0
		for range listing {
			before++
		}
		listed := 0
		for key, err := range listing {
			assert.NoError(t, err)
			mark(100*before + key)
			listed++
		}
		if listed != before {
			t.Errorf("got %v keys, want the %v of before", listed, before)
		}
		for range listing {
			break
		}
	}
}

func firstError[V any](all iter.Seq2[V, error]) error {
	for _, err := range all {
		return err
	}
	return nil
}

func TestEndedContexts(t *testing.T) {
	t.Parallel()
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	views, rows := storetest.MemoryNames(), storetest.MemoryNameRows()
	stored, _ := views.Commit(t.Context(), "k", storetest.NameRecord{}, storetest.NameRecord{})
	logs, none := memory.NewLog[string, int, string, int](), backends.Log[int, string, int]{}
	registered := logs.Register(t.Context(), "v")
	log, err := logs.Commit(t.Context(), "k", none, none.Append("1", 1, 1))
	assert.Must(t, errors.Join(registered, err))
	tests := []struct {
		op   string
		call func() error
	}{
		{"read", func() error { _, err := views.Read(ended, "k"); return err }},
		{"view", func() error { _, _, err := views.View(ended, "k"); return err }},
		{"rows", func() error { _, err := rows.Rows(ended, "k"); return err }},
		{"missing", func() error { _, err := rows.Missing(ended, "k", storetest.NameRecord{}); return err }},
		{"commit", func() error { _, err := views.Commit(ended, "k", stored, stored); return err }},
		{"project", func() error { return views.Project(ended, "k", stored) }},
		{"delete", func() error { return views.Delete(ended, "k", stored) }},
		{"put", func() error { return errors.Join(rows.Put(ended, "k", []string{"a", "b"})...) }},
		{"unpark", func() error { return views.Unpark(ended, "k") }},
		{"view", func() error { _, err := views.Compare(ended, "k", stored); return err }},
		{"rows", func() error { _, err := rows.Compare(ended, "k", stored); return err }},
		{"lag", func() error { _, err := views.Lag(ended); return err }},
		{"list", func() error { return firstError(views.Keys(ended)) }},

		{"read", func() error { _, err := logs.Read(ended, "k"); return err }},
		{"commit", func() error { _, err := logs.Commit(ended, "k", log, log.Append("2", 2, 2)); return err }},
		{"move", func() error { _, err := logs.Move(ended, "k", log.Marks[0], backends.Move{Shown: 1}); return err }},
		{"left", func() error { _, err := logs.Left(ended, "k", "v"); return err }},
		{"register", func() error { return logs.Register(ended, "w") }},
		{"progress", func() error { _, _, err := logs.Progress(ended, "v"); return err }},
		{"lag", func() error { _, err := logs.Lag(ended, "v"); return err }},
		{"drop", func() error { return logs.Drop(ended, "v") }},
		{"trim", func() error { _, err := logs.Trim(ended, "k", 1); return err }},
		{"delete", func() error { return logs.Delete(ended, "k", log) }},
		{"unpark", func() error { return logs.Unpark(ended, "k", "v") }},
		{"list", func() error { return firstError(logs.Keys(ended)) }},
		{"entries", func() error { return firstError(logs.Entries(ended, "k", 0, 1)) }},
	}
	for _, tt := range tests {
		err := tt.call()
		if e, ok := errors.AsType[*backends.Error](err); !ok || e.Op != tt.op || !errors.Is(e.Class, backends.ErrUnknown) || !errors.Is(err, context.Canceled) {
			t.Errorf("%s: got %v, want its unknown outcome", tt.op, err)
		}
	}
	if held, err := views.Read(t.Context(), "k"); held.Fence != stored.Fence || err != nil {
		t.Errorf("got fence %v, %v, want %v: nothing was written", held.Fence, err, stored.Fence)
	}
	if held, err := logs.Read(t.Context(), "k"); err != nil || held.Fence != log.Fence || !slices.Equal(held.Marks, log.Marks) {
		t.Errorf("got %+v, %v, want the log as it was", held, err)
	}
}

// A record or log with the key NaN could never be read or deleted, because NaN is not equal to itself.
func TestKeyUnequalToItself(t *testing.T) {
	t.Parallel()
	store, logs := memory.New[float64](func(n int) int { return n }), memory.NewLog[float64, int, string, int]()
	_, recordErr := store.Commit(t.Context(), math.NaN(), backends.Record[int]{}, backends.Record[int]{Behind: true})
	_, logErr := logs.Commit(t.Context(), math.NaN(), backends.Log[int, string, int]{}, backends.Log[int, string, int]{}.Append("a", 1, 1))
	for _, err := range []error{recordErr, logErr} {
		assert.ErrorIs(t, err, backends.ErrRefused)
	}
	for _, keys := range []iter.Seq2[float64, error]{store.Keys(t.Context()), logs.Keys(t.Context())} {
		for key := range keys {
			t.Errorf("got key %v, want none", key)
		}
	}
}

// A caller may change the slice that Rows returned: other callers do not see it.
func TestHandedOutRowsAreTheCallers(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	store := storetest.MemoryNameRows()
	store.Put(ctx, "k", []string{"a", "b"})
	got, _ := store.Rows(ctx, "k")
	got[0] = "changed"
	_ = append(got, "added")
	store.Put(ctx, "k", []string{"c"})
	if rows, err := store.Rows(ctx, "k"); !slices.Equal(rows, []string{"a", "b", "c"}) {
		t.Errorf("got rows %v, %v, want [a b c]", rows, err)
	}
}

// Many goroutines call all methods for few keys, for the race detector to watch. Afterwards the
// listing agrees with the records, and no row is there twice.
func TestEverythingAtOnce(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	store := storetest.MemoryNameRows()
	keys := []string{"a", "b", "c"}
	var all sync.WaitGroup
	for worker := range 8 {
		all.Go(func() {
			for n := range 200 {
				key := keys[(worker+n)%len(keys)]
				read, _ := store.Read(ctx, key)
				switch n % 8 {
				case 0, 1, 2:
					next := storetest.NameRecord{Body: append(slices.Clone(read.Body), key), Behind: true}
					store.Commit(ctx, key, read, next)
				case 3:
					missing, _ := store.Missing(ctx, key, read)
					store.Put(ctx, key, missing)
				case 4:
					store.Clear(ctx, key, read)
				case 5:
					store.Delete(ctx, key, read)
				case 6:
					for range store.PendingKeys(ctx) {
					}
				case 7:
					store.Rows(ctx, key)
				}
			}
		})
	}
	all.Wait()
	pending := map[string]bool{}
	for key := range store.PendingKeys(ctx) {
		pending[key] = true
	}
	for _, key := range keys {
		held, _ := store.Read(ctx, key)
		if held.Behind != pending[key] {
			t.Errorf("%s: got pending %v, want %v", key, pending[key], held.Behind)
		}
		if rows, _ := store.Rows(ctx, key); len(rows) > 1 {
			t.Errorf("%s: got rows %v, want one at most", key, rows)
		}
	}
}

// An input that cannot be stored fails alone: see storetest.Poison.
func TestPoison(t *testing.T) {
	t.Parallel()
	storetest.Poison(t, memory.New[string](storetest.Balance), 64<<10)
}

func TestWhatIsDeletedIsForgotten(t *testing.T) {
	t.Parallel()
	storetest.Deleted(t, memory.NewRows[string](storetest.Of, storetest.Entry.Ident))
}

func TestRowsAreFoundByID(t *testing.T) {
	t.Parallel()
	storetest.Finds(t, memory.NewRows[string](storetest.Of, storetest.Entry.Ident))
}

func TestCompared(t *testing.T) {
	t.Parallel()
	storetest.Compared(t, memory.New[string](storetest.Show), memory.NewRows[string](storetest.Of, storetest.Entry.Ident))
}
