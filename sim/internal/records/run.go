package records

import (
	"fmt"
	"slices"

	"github.com/goferry/goferry/sim/internal/explore"
)

// Run makes one history of the scenario, in which c chooses everything that may vary, and returns
// its trace.
func Run(s Scenario, c explore.Chooser) *Trace {
	w := newWorld(s)
	defer w.close()
	return w.record(c)
}

// record is a run with a trace.
func (w *world) record(c explore.Chooser) *Trace {
	w.trace = &Trace{Scenario: w.s}
	defer func() { w.trace = nil }()
	w.run(c)
	w.finishStep()
	w.trace.Violation, w.trace.Schedule = w.violation, slices.Clone(w.schedule)
	return w.trace
}

// again makes the last run again, for its trace.
func (w *world) again() *Trace {
	before := w.violation
	t := w.record(explore.Replay(slices.Clone(w.schedule)))
	if before != nil && before.Law == Ends && t.Violation == nil {
		// It showed when the processes of a run that was cut short were unwound. This one went on.
		t.Violation = before
		return t
	}
	if (before == nil) != (t.Violation == nil) || before != nil && *before != *t.Violation {
		panic(fmt.Sprintf("world: nondeterministic: the run ended with %v, and on replay with %v", before, t.Violation))
	}
	return t
}

// Checker makes histories of one scenario and looks at nothing but the laws. It is several times
// faster than [Run], and not safe for concurrent use.
type Checker struct{ w *world }

// NewChecker makes a Checker.
func NewChecker(s Scenario) *Checker { return &Checker{newWorld(s)} }

// Check makes one history and returns the law that it broke, nil if none.
func (c *Checker) Check(chooser explore.Chooser) *explore.Violation {
	c.w.run(chooser)
	return c.w.violation
}

// Trace makes the last history again and returns its trace.
func (c *Checker) Trace() *Trace { return c.w.again() }

// Close ends the processes, of which each is a parked goroutine between two histories.
func (c *Checker) Close() { c.w.close() }

// Coverage returns what the histories so far have seen.
func (c *Checker) Coverage() explore.Coverage { return c.w.coverage }
