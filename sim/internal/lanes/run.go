package lanes

import (
	"fmt"
	"slices"

	"github.com/goferry/goferry/sim/internal/explore"
)

// Run makes one history of the scenario, in which c chooses everything that may vary, and
// returns its trace. It adds the situations that it has seen to seen, unless that is nil.
func Run(s Scenario, c explore.Chooser, seen explore.Coverage) *Trace {
	s = s.withDefaults()
	if seen == nil {
		seen = explore.Coverage{}
	}
	w := newWorld(s, seen)
	w.trace = &Trace{Scenario: s}
	w.run(c)
	w.trace.Violation, w.trace.Schedule = w.violation, slices.Clone(w.schedule)
	return w.trace
}

// Report is what an exploration has found.
type Report struct {
	explore.Count
	Scenario Scenario
	Coverage explore.Coverage
	// Failure is the first history that broke a law, nil if none did.
	Failure *Trace
}

// String is one line.
func (r Report) String() string {
	s := fmt.Sprintf("%s: %v", r.Scenario.Name, r.Count)
	if !r.Complete {
		s += ", incomplete"
	}
	return s
}

// Explore makes every history of the scenario within its limits, depth first, until one breaks a
// law.
func Explore(s Scenario, search explore.Search) Report {
	s = s.withDefaults()
	r := Report{Scenario: s, Coverage: explore.Coverage{}}
	r.Count = search.Every(func(c explore.Chooser) bool {
		w := newWorld(s, r.Coverage)
		if w.run(c); w.violation != nil {
			r.Failure = again(w)
		}
		return w.violation == nil
	})
	return r
}

// again makes a history once more, for its trace.
func again(w *world) *Trace {
	t := Run(w.s, explore.Replay(slices.Clone(w.schedule)), nil)
	if t.Violation == nil || *t.Violation != *w.violation {
		panic(fmt.Sprintf("lanes: nondeterministic: the history ended with %v, and on replay with %v", w.violation, t.Violation))
	}
	return t
}
