package kit

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/goferry/goferry/schedule"
	"github.com/goferry/goferry/sim/internal/explore"
)

// never is the schedule of calls that are not retried.
var never = schedule.Stop()

// The histories of small are searched in order, those of large and lagging at random.
var (
	w1, w2, sweeper = actor{"w1", []call{{0}}}, actor{"w2", []call{{1}}}, actor{"sweeper", []call{{}}}

	small = []scenario{
		of(w1), of(w1, sweeper), of(w1, w2), of(w1, w2, sweeper),
	}
	large = scenario{
		actors: []actor{
			{"w1", []call{{0}, {1, 2}, {0}}},
			{"w2", []call{{3, 4}, {1}}},
			{"sweeper", []call{{}, {}}},
		},
		retries: 1,
		kinds:   []fault{fail, lose, late, refuse},
	}
	// lagging is large with reads and listings that return what the store held before. The fences
	// must keep the stored data right. They cannot keep the status Projected true, so that is not
	// checked for a call that got such a read.
	lagging = scenario{actors: large.actors, retries: 2, kinds: []fault{stale, lose, late}, lists: true}
)

func of(actors ...actor) scenario {
	return scenario{actors: actors, retries: 1, kinds: []fault{fail, lose, late}}
}

// level is a scenario and the limits of what may go wrong in it.
type level struct {
	scenario
	limits
}

// levels returns the levels with the fewest faults first, then those with the fewest preemptions
// and processes, so that the first violation has a short history.
func levels() (all []level) {
	for trouble := range 3 {
		for preemptions := range 3 {
			for _, sc := range small {
				all = append(all, level{sc, limits{faults: trouble, preemptions: preemptions}})
				if trouble > 0 {
					all = append(all, level{sc, limits{faults: trouble - 1, crashes: 1, preemptions: preemptions}})
				}
			}
		}
	}
	return all
}

// Simulate searches the small scenarios in order, and then makes random histories of the large
// ones.
func Simulate(t T, effort Effort) {
	t.Helper()
	t.Run("simulation", func(t T, store *Store) {
		s := &search{ctx: t.Context(), store: store, left: effort.Histories, random: rand.New(rand.NewPCG(effort.Seed, 0))}
		if s.left == 0 {
			s.left = affordable(s, effort.Virtual)
		}
		if !effort.Virtual {
			s.progress = newProgress(t.Logf, s.left)
		}
		searched := s.inOrder(s.left / 2)
		drawn := s.atRandom()
		t.Logf("sim: %d histories in order, %d at random from seed %d, %d of them with an injected outdated read. "+
			"That checks only the fences: your own reads must be current, or an input can be Projected although the view lacks it",
			searched, drawn, effort.Seed, s.misled)
		if s.found != nil {
			t.Broken(s.found)
		}
	})
}

// affordable returns how many histories the store makes in about two seconds, but at least 200.
func affordable(s *search, virtual bool) int {
	const most, rehearsal = 10_000, 50
	if virtual {
		return most / 2
	}
	began := time.Now()
	made := 0
	for made < rehearsal && time.Since(began) < 2*time.Second {
		small[len(small)-1].run(s.ctx, s.store, limits{}, func(int) int { return 0 })
		made++
	}
	each := time.Since(began) / time.Duration(made)
	return min(max(int(2*time.Second/max(each, 1)), 200), most)
}

// search makes histories until one breaks a law or none is left.
type search struct {
	ctx    context.Context
	store  *Store
	random *rand.Rand
	left   int
	misled int // The number of histories with an outdated read.
	found  *Violation

	progress *progress // nil in virtual time
}

// inOrder searches the histories of each level depth first, and returns how many it made.
func (s *search) inOrder(most int) int {
	made := 0
	for _, l := range levels() {
		if s.found != nil {
			break
		}
		made += s.level(l, (most-made)/4) // Most levels need much less, and the first levels matter most.
	}
	s.left -= made
	return made
}

// level searches one level. It keeps the first violation, or a later one of the same law with a
// shorter history. It returns how many histories it made.
func (s *search) level(l level, most int) (made int) {
	tree := &explore.Tree{Fickle: true} // A real store may behave differently the second time.
	choose := func(options int) int { return tree.Choose(options, nil) }
	for made < most {
		v := l.run(s.ctx, s.store, l.limits, choose).broken
		made++
		s.progress.add()
		if s.found == nil || v != nil && v.Law == s.found.Law && len(v.History.Steps) < len(s.found.History.Steps) {
			s.found = v
		}
		if !tree.Next() {
			break
		}
	}
	return made
}

var troubles = limits{faults: 3, crashes: 1, preemptions: 1000}

// atRandom makes random histories, and returns how many. It prefers the first option, with which
// nothing goes wrong.
func (s *search) atRandom() int {
	made := 0
	for ; s.found == nil && made < s.left; made++ {
		var choices []int
		sc := []scenario{large, lagging}[made%2]
		w := sc.run(s.ctx, s.store, troubles, func(options int) int {
			choice := 0
			if s.random.IntN(3) == 0 {
				choice = s.random.IntN(options)
			}
			choices = append(choices, choice)
			return choice
		})
		s.progress.add()
		if w.misled {
			s.misled++
		}
		if w.broken != nil {
			s.found = s.shrink(sc, choices, w.broken)
		}
	}
	return made
}

// shrink replaces one choice after the other with the first option, as long as the same law is
// broken in a history that is not longer.
func (s *search) shrink(sc scenario, choices []int, found *Violation) *Violation {
	for again := true; again; {
		again = false
		for i, choice := range choices {
			if choice == 0 {
				continue
			}
			duller := slices.Clone(choices)
			duller[i] = 0
			v := s.replay(sc, duller)
			if v != nil && v.Law == found.Law && len(v.History.Steps) <= len(found.History.Steps) {
				choices, found, again = duller, v, true
			}
		}
	}
	return found
}

func (s *search) replay(sc scenario, choices []int) *Violation {
	return sc.run(s.ctx, s.store, troubles, func(options int) int {
		if len(choices) == 0 {
			return 0
		}
		choice := min(choices[0], options-1)
		choices = choices[1:]
		return choice
	}).broken
}
