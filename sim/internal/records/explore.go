package records

import (
	"fmt"
	"time"

	"github.com/goferry/goferry/sim/internal/explore"
)

// Report is what an exploration has found.
type Report struct {
	explore.Count
	Scenario Scenario
	Elapsed  time.Duration
	Coverage explore.Coverage
	// Failure is the first run that broke a law, nil if none did.
	Failure *Trace
}

// String is one line.
func (r Report) String() string {
	l := r.Scenario.Limits
	preemptions := "any number of"
	if l.Preemptions != explore.Unbounded {
		preemptions = fmt.Sprint(l.Preemptions)
	}
	s := fmt.Sprintf("%s: faults %d, crashes %d, cancels %d, %s preemptions: %v, %.2f s",
		r.Scenario.Name, l.Faults, l.Crashes, l.Cancels, preemptions, r.Count, r.Elapsed.Seconds())
	if !r.Complete {
		s += ", incomplete"
	}
	return s
}

// Explore makes every history of the scenario within its limits, depth first, until one breaks a
// law.
func Explore(s Scenario, search explore.Search) Report {
	w := newWorld(s)
	defer w.close()
	return w.explore(search)
}

func (w *world) explore(search explore.Search) Report {
	began := time.Now()
	r := Report{Scenario: w.s, Coverage: w.coverage}
	r.Count = search.Every(func(c explore.Chooser) bool {
		w.run(c)
		return w.violation == nil
	})
	if w.violation != nil {
		r.Failure = w.again()
	}
	r.Elapsed = time.Since(began)
	return r
}

// Deepen explores with ever more faults, crashes and preemptions, up to the scenario's limits, and
// returns the first report with a failure: its trace is a smallest one, by the number of things
// that went wrong and then by preemptions. Each level is stopped after maxRuns, 0 being no bound.
// Without a failure it returns the last report.
func Deepen(s Scenario, maxRuns int) (r Report) {
	most := s.Limits
	for trouble := range most.Faults + most.Crashes + most.Cancels + 1 {
		for preemptions := range max(most.Preemptions, 0) + 1 {
			for _, l := range most.split(trouble) {
				l.Preemptions = preemptions
				s.Limits = l
				if r = Explore(s, explore.Search{MaxRuns: maxRuns}); r.Failure != nil {
					return r
				}
			}
		}
	}
	return r
}

// split returns the limits with trouble things in all.
func (l Limits) split(trouble int) (all []Limits) {
	for crashes := range min(trouble, l.Crashes) + 1 {
		for cancels := range min(trouble-crashes, l.Cancels) + 1 {
			if faults := trouble - crashes - cancels; faults <= l.Faults {
				m := l
				m.Faults, m.Crashes, m.Cancels = faults, crashes, cancels
				all = append(all, m)
			}
		}
	}
	return all
}
