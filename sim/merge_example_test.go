package sim_test

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"sync"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/schedule"
	"github.com/goferry/goferry/sim"
)

// This file has a fold whose record is too large to copy for each input. The step notes its changes in a linked list,
// and the write merges them, so a batch makes one copy. That needs a write of your own, because no codec stores the notes.

// catalog is the record.
type catalog struct {
	Version int
	Numbers map[string]int // The stored names. The step only reads it.

	notes *catalogNote // What the step has added since the read, the latest first.
}

func catalogID(name string) string { return name }

// catalogNote never changes, so the records before and after a step can share it.
type catalogNote struct {
	name    string
	number  int
	earlier *catalogNote
}

// find searches the notes too, because a batch can have a name twice.
func (c catalog) find(name string) (number int, found bool) {
	for note := c.notes; note != nil; note = note.earlier {
		if note.name == name {
			return note.number, true
		}
	}
	number, found = c.Numbers[name]
	return number, found
}

func (c catalog) nextNumber() int {
	if c.notes != nil {
		return c.notes.number + 1
	}
	return len(c.Numbers)
}

// merged returns a copy of c without notes.
func (c catalog) merged() catalog {
	numbers := make(map[string]int, c.nextNumber())
	maps.Copy(numbers, c.Numbers)
	for note := c.notes; note != nil; note = note.earlier {
		numbers[note.name] = note.number
	}
	return catalog{Version: c.Version, Numbers: numbers}
}

// names is for the kits, which also look at records that have notes.
func (c catalog) names() []string {
	numbers := c.merged().Numbers
	return slices.SortedFunc(maps.Keys(numbers), func(a, b string) int { return numbers[a] - numbers[b] })
}

// addToCatalog is the step. Its result is the name's number.
func addToCatalog(c catalog, name string) (next catalog, number int, changed bool) {
	if number, found := c.find(name); found {
		return c, number, false
	}

	c.notes = &catalogNote{name: name, number: c.nextNumber(), earlier: c.notes}
	return c, c.notes.number, true
}

// catalogStore stands for yours.
type catalogStore struct {
	mu       sync.Mutex
	catalogs map[string]catalog // guarded by mu
}

func newCatalogStore(*testing.T) *catalogStore { return &catalogStore{catalogs: map[string]catalog{}} }

func (s *catalogStore) read(_ context.Context, key string) (catalog, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.catalogs[key], nil
}

// write returns the merged record, which is what a view would get.
func (s *catalogStore) write(_ context.Context, key string, read, next catalog) (catalog, error) {
	stored := next.merged()
	stored.Version = read.Version + 1

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.catalogs[key].Version != read.Version {
		return catalog{}, &backends.Error{Class: backends.ErrConflict}
	}
	s.catalogs[key] = stored
	return stored, nil
}

var catalogCommit = fold.New[*backends.Error](catalogID, (*catalogStore).read, addToCatalog, (*catalogStore).write, schedule.Recurs(5))

func TestCatalogStep(t *testing.T) {
	t.Parallel()
	steps := sim.ForStep(catalogCommit.ID, addToCatalog)
	steps.Input = rapid.String()
	steps.Log = catalog.names
	steps.Test(t)
}

func TestCatalogStore(t *testing.T) {
	t.Parallel()
	kit := sim.ForFold(catalogCommit)
	kit.Open = newCatalogStore
	kit.Failure = func() *backends.Error { return &backends.Error{Class: backends.ErrUnknown} }
	kit.Key = sim.AnyText
	kit.Input = func(_ string, n int) string { return sim.AnyText(n) }
	kit.Log = catalog.names
	kit.VirtualTime, kit.Histories = true, 200
	kit.Test(t)
}

// It is not parallel, because it counts the allocations of the whole process.
func TestCatalogIsCopiedOncePerBatch(t *testing.T) {
	const batch = 4096

	call := catalogCommit.Provide(newCatalogStore(t)).Call
	names := make([]string, 2*batch)
	for i := range names {
		names[i] = strconv.Itoa(i)
	}

	added := 0
	allocations := testing.AllocsPerRun(1, func() { // It runs twice, and counts the second run.
		numbers, err := call(t.Context(), "books", names[added:added+batch])
		added += batch
		if err != nil || numbers[batch-1] != added-1 {
			t.Fatalf("got the error %v, or the last number is not %d", err, added-1)
		}
	})

	if allocations > batch+100 {
		t.Errorf("got %v allocations for %d inputs, want a note for each, and one copy of the map", allocations, batch)
	}
}
