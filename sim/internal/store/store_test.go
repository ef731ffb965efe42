package store_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/sim/internal/store"
)

const a, b = store.ID(0), store.ID(1)

// A projection that was delayed is refused when it lands: the record has changed meanwhile.
func Example() {
	kept := store.New(store.Rules{}, "k")
	first := kept.Do(store.Request{Op: store.Commit, Key: "k", Log: []store.ID{a}}).Record
	delayed := store.Request{Op: store.Project, Key: "k", Held: first}
	kept.Do(store.Request{Op: store.Commit, Key: "k", Held: first, Log: []store.ID{a, b}})
	fmt.Println(kept.Do(delayed).Err)
	fmt.Println(kept.Cell("k").Record)
	// Output:
	// project "k": conflict: the record is not the one that was read
	// {2 1 [a b]}
}

// TestFences writes for a record that is stale in one way, the other, or both.
func TestFences(t *testing.T) {
	t.Parallel()
	tests := []struct {
		fence                 store.Fence
		version, marker, both bool // whether a write for such a record is accepted
	}{
		{store.WholeRecord, false, false, false},
		{store.VersionOnly, false, true, false},
		{store.MarkerOnly, true, false, false},
		{store.NoFence, true, true, true},
	}
	for _, test := range tests {
		for _, op := range []store.Op{store.Commit, store.Project, store.Clear} {
			accepts := func(change func(*store.Record)) bool {
				s := store.New(store.Rules{Commit: test.fence, Project: test.fence}, "k")
				held := s.Do(store.Request{Op: store.Commit, Key: "k", Log: []store.ID{a}}).Record
				change(&held)
				err := s.Do(store.Request{Op: op, Key: "k", Held: held, Log: held.Log}).Err
				if err != nil && !errors.Is(err, backends.ErrConflict) {
					t.Errorf("got %v, want a conflict", err)
				}
				return err == nil
			}
			if !accepts(func(*store.Record) {}) {
				t.Errorf("fence %d: %v for the record as it is was refused", test.fence, op)
			}
			if got := accepts(func(r *store.Record) { r.Version = 7 }); got != test.version {
				t.Errorf("fence %d: %v for another version: got %v", test.fence, op, got)
			}
			if got := accepts(func(r *store.Record) { r.Marker = 7 }); got != test.marker {
				t.Errorf("fence %d: %v for another marker: got %v", test.fence, op, got)
			}
			if got := accepts(func(r *store.Record) { r.Version, r.Marker = 7, 7 }); got != test.both {
				t.Errorf("fence %d: %v for another version and marker: got %v", test.fence, op, got)
			}
		}
	}
}

// TestEveryWriteAdvancesTheVersion checks law UniqueFences. Law ReliableMarker says that a commit
// leaves a watermark alone.
func TestEveryWriteAdvancesTheVersion(t *testing.T) {
	t.Parallel()
	for _, marker := range []store.Marker{store.Flag, store.Watermark} {
		s := store.New(store.Rules{Marker: marker}, "k")
		cell := s.Cell("k")
		for i, op := range []store.Op{store.Commit, store.Project, store.Commit, store.Clear} {
			before := cell.Record
			log := append(slices.Clip(before.Log), store.ID(i))
			if err := s.Do(store.Request{Op: op, Key: "k", Held: before, Log: log}).Err; err != nil {
				t.Fatal(err)
			}
			if cell.Record.Version != before.Version+1 {
				t.Errorf("%v: got version %d after %d", op, cell.Record.Version, before.Version)
			}
			if cell.Stored != i+1 {
				t.Errorf("%v: got %d writes, want %d", op, cell.Stored, i+1)
			}
			if got, want := marker.Pending(cell.Record), op == store.Commit; got != want {
				t.Errorf("%v: got pending %v, want %v", op, got, want)
			}
			if marker == store.Watermark && op == store.Commit && cell.Record.Marker != before.Marker {
				t.Errorf("commit: got watermark %d, want %d", cell.Record.Marker, before.Marker)
			}
		}
	}
}

func TestRows(t *testing.T) {
	t.Parallel()
	s := store.New(store.Rules{}, "k")
	put := store.Request{Op: store.Put, Key: "k", Row: b}
	s.Do(put)
	s.Do(put)
	if got, want := s.Cell("k").View, []store.ID{b}; !slices.Equal(got, want) {
		t.Errorf("got rows %v, want %v", got, want)
	}
	missing := s.Do(store.Request{Op: store.Missing, Key: "k", Held: store.Record{Log: []store.ID{a, b}}}).Rows
	if want := []store.ID{a}; !slices.Equal(missing, want) {
		t.Errorf("got missing %v, want %v", missing, want)
	}
}

// TestReadersShareSpareCapacity: a step that appends in place must be found out.
func TestReadersShareSpareCapacity(t *testing.T) {
	t.Parallel()
	s := store.New(store.Rules{}, "k")
	s.Do(store.Request{Op: store.Commit, Key: "k", Log: []store.ID{a}})
	read := func() []store.ID { return s.Do(store.Request{Op: store.Read, Key: "k"}).Record.Log }
	one, two := append(read(), a), append(read(), b)
	if one[1] != two[1] {
		t.Error("two readers have memory of their own")
	}
	if got, want := read(), []store.ID{a}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v: the kept log itself was changed", got, want)
	}
}

// TestDigest: two requests have one digest only if they are the same, or histories that differ would
// be taken for one.
func TestDigest(t *testing.T) {
	t.Parallel()
	held := func(version, marker int, log ...store.ID) store.Request {
		return store.Request{Op: store.Commit, Key: "k", Held: store.Record{Version: version, Marker: marker, Log: log}}
	}
	requests := []store.Request{
		{}, {Op: store.Commit}, {Op: store.Project}, {Key: "k"}, {Key: "l"}, {Key: "kl"}, {Key: "lk"}, {Row: a}, {Row: b},
		{Log: []store.ID{a}}, {Log: []store.ID{b}}, {Log: []store.ID{a, b}}, {Log: []store.ID{b, a}}, {Log: []store.ID{a, a}},
		{Held: store.Record{Log: []store.ID{a}}, Log: []store.ID{b}}, {Held: store.Record{Log: []store.ID{a, b}}},
		held(0, 0), held(1, 0), held(0, 1), held(1, 1), held(2, 1), held(0, 0, a), held(0, 0, b), held(0, 0, a, a),
	}
	seen := map[store.Digest]string{}
	for _, r := range requests {
		text := fmt.Sprintf("%+v", r)
		if other, ok := seen[r.Digest()]; ok && other != text {
			t.Errorf("one digest for %s and %s", other, text)
		}
		seen[r.Digest()] = text
	}
}

// TestClientEnds: a process that is dead writes no more rows, and its errors say what it would have
// done.
func TestClientEnds(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	asked := 0
	client := store.Client(func(store.Request) store.Answer {
		asked++
		cancel()
		return store.Answer{}
	})
	errs := client.Put(ctx, "k", []store.ID{a, b})
	if e, ok := errors.AsType[*backends.Error](errs[1]); asked != 1 || errs[0] != nil || !ok || e.Op != "put" || e.Key != "k" {
		t.Errorf("got %d requests and %v, want one, and an error that names it for the other", asked, errs)
	}
}
