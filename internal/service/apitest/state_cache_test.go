package apitest_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"unsafe"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/internal/assert"
)

type hall struct {
	Padding string
	Prices  map[string]int
	Rows    []*int
	Owner   string
	Count   int
}

func describeHall(h hall, owner string) ([]string, error) {
	if h.Count == 0 {
		return []string{owner}, nil
	}

	return []string{fmt.Sprint(h.Count, h.Prices, *h.Rows[0], h.Owner)}, nil
}

// Law CachedStatesArePrivate: whatever happens to memory that evolve has put into a state, or has kept a
// reference to, the next command sees the state as it was committed. That includes changes while the
// commit is under way.
func TestSharedMemoryCannotChangeACommittedState(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		var spoil atomic.Pointer[func()]

		evolve := func(h hall, _ string) hall {
			prices, row, owner := map[string]int{"a": 1}, 2, []byte("ann")
			spoil.Store(new(func() { prices["a"], row, owner[0] = 9, 9, 'X' }))

			return hall{strings.Repeat("x", 1000), prices, []*int{&row}, unsafe.String(&owner[0], len(owner)), h.Count + 1}
		}

		var duringCommit atomic.Bool
		spoiling := faults.Plan{Hook: func(e faults.Event) {
			if e.Op == faults.Commit && duringCommit.Load() {
				(*spoil.Load())()
			}
		}}
		s := open(t, goferry.WithFaults(db, faults.New(spoiling)), goferry.Define("halls", describeHall, evolve))
		submit(t, s, "k", "first", "ann", nil)

		for n := 1; n < 8; n++ {
			duringCommit.Store(n%2 == 1)

			result := submit(t, s, "k", n, "", nil)
			assert.DeepEqual(t, result.Events, []string{fmt.Sprint(n, map[string]int{"a": 1}, 2, "ann")})

			(*spoil.Load())()
		}
	})
}

// A state that an attempt has modified in place is not used again after its commit has failed, and
// neither is one that another process has replaced.
func TestCachedStatesWithFaultsAndAnotherWriter(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		count := func(m map[string]int, _ int) ([]int, error) { return []int{m["count"]}, nil }
		evolve := func(m map[string]int, _ int) map[string]int {
			if m == nil {
				m = map[string]int{strings.Repeat("x", 1000): 0}
			}

			m["count"]++

			return m
		}
		d := goferry.Define("counts", count, evolve)

		often := faults.Rate{P: 0.2}
		faulty := open(t, goferry.WithFaults(db, faults.New(faults.Plan{Seed: 1, Commit: faults.Mix{Throttle: often, Lost: often}})), d)
		other := open(t, db, d)

		for n := range 200 {
			s := faulty
			if n%7 == 6 {
				s = other
			}

			assert.DeepEqual(t, submit(t, s, "k", n, 0, nil).Events, []int{n})
			assert.DeepEqual(t, submit(t, s, "k", n/2, 0, nil).Events, []int{n / 2})
		}
	})
}
