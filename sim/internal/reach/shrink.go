package reach

import (
	"flag"
	"slices"
	"sort"
	"time"
)

// shrinkBudget is how many inputs all attempts to shrink a history may have together, in multiples of its own.
const shrinkBudget = 60

// shrinker removes inputs from a history for as long as it breaks the same law. Those that remain are drawn again
// from their seeds, so they still fit the state.
type shrinker[I any] struct {
	long     Long[I]
	shortest *history
	budget   int
	deadline time.Time
}

func (l Long[I]) shrink(h *history) *history {
	s := shrinker[I]{long: l, shortest: h, budget: shrinkBudget * len(h.steps), deadline: time.Now().Add(shrinkTime())}

	// Some laws are checked only at the end of a walk.
	sort.Search(len(h.steps), func(n int) bool { return s.try(h.steps[:n]) })

	if last := len(s.shortest.steps) - 1; last > 0 {
		earlier := slices.DeleteFunc(slices.Clone(s.shortest.steps[:last]), func(s step) bool { return s.verdict != Accepted })
		s.try(append(earlier, s.shortest.steps[last]))
	}

	for size := len(s.shortest.steps) / 2; size > 0; size /= 2 {
		s.removeRuns(size)
	}
	return s.shortest
}

func (s *shrinker[I]) removeRuns(size int) {
	for from := 0; from+size <= len(s.shortest.steps); {
		if !s.try(slices.Concat(s.shortest.steps[:from], s.shortest.steps[from+size:])) {
			from += size
		}
	}
}

// try keeps the history of these steps if it breaks the same law.
func (s *shrinker[I]) try(steps []step) bool {
	s.budget -= len(steps)
	if s.budget < 0 || !time.Now().Before(s.deadline) {
		return false
	}

	h := s.long.walk(func(w Walk[I], h *history) {
		for _, step := range steps {
			if !s.long.advance(w, h, step.seed) {
				return
			}
		}
	})
	if h.broken == nil || h.broken.Law != s.shortest.broken.Law {
		return false
	}

	s.shortest = h
	return true
}

// shrinkTime returns the value of -rapid.shrinktime, which rapid does not export.
func shrinkTime() time.Duration {
	if f := flag.Lookup("rapid.shrinktime"); f != nil {
		limit, err := time.ParseDuration(f.Value.String())
		if err == nil {
			return limit
		}
	}
	return 30 * time.Second
}
