// Package logs runs the code of fold and projected on a log, in a simulated world in which
// everything that may vary is chosen: which process goes on, which write gets lost or lands late,
// and which process crashes, and when. The store is that of package memory. The log has three
// views: "rows" and "state", which callers wait for, and "late", which is registered while others
// write already.
//
// Package records does the same for records, and says more of such worlds.
package logs

import (
	"fmt"

	"github.com/goferry/goferry/sim/internal/explore"
	"github.com/goferry/goferry/sim/internal/picture"
)

// Process makes calls, one after the other. After a crash it goes on with the next one, and
// remembers nothing.
type Process struct {
	Name string
	// Calls are batches of inputs, one letter each. An empty one is a sweep: it lists the keys that
	// are behind, and resumes them.
	Calls []string
	// Late processes know no view but "late", which the others do not know. Their sweeps register
	// it first.
	Late bool
	// Trims processes make empty calls, which trim the log as far as its views allow.
	Trims bool
	// Audits processes make empty calls, which compare the log with "rows", or with "late" if they are
	// late.
	Audits bool
}

// Scenario is a world before anything has happened in it.
type Scenario struct {
	Name      string
	Processes []Process
	// Retries is how often the schedule lets a call try again.
	Retries int
	// Faults is how many operations may fail, and Crashes how often a process may die.
	Faults, Crashes int
	// Refused are the entries whose rows are refused for good by "rows" and "late", until somebody
	// mends these views. That may happen at any time.
	Refused string
	// Parks says that a sweeper gives up an entry that is refused for the second time. Whoever mends
	// the views has it tried again.
	Parks bool
	// Preemptions is how many times a process that could go on in the middle of a call may have to
	// wait for another, or [explore.Unbounded].
	Preemptions int
}

// Explore makes every history of the scenario within its limits, as [Run] does, until one breaks a
// law. That one is the failure.
func Explore(s Scenario, search explore.Search, seen explore.Coverage) (count explore.Count, failure *Trace) {
	count = search.Every(func(c explore.Chooser) bool {
		failure = Run(s, c, seen)
		return failure == nil
	})
	return count, failure
}

// Run makes one history, in which c chooses everything that may vary, and adds the situations that
// it has seen to seen. It returns nil unless the history breaks a law.
func Run(s Scenario, c explore.Chooser, seen explore.Coverage) *Trace {
	h := newHistory(s, seen)
	for _, spec := range s.Processes {
		p := h.start(spec)
		defer p.stop() // Also if the chooser panics.
		h.processes = append(h.processes, p)
	}
	h.last = h.processes[0]
	if h.trace.Schedule = explore.Play(h, c, nil); h.trace.Violation == nil {
		return nil
	}
	return &h.trace
}

// Trace is a history that has broken a law, in its last step.
type Trace struct {
	// Schedule is what the chooser chose. explore.Replay of it makes the same history.
	Schedule  []int
	Violation *explore.Violation
	steps     [][]string
}

// String returns the trace as a table, one step a line, with the law that was broken and the
// schedule.
func (t *Trace) String() string {
	return picture.Text([]string{"step", "error", "log and marks", "views"}, t.steps) +
		fmt.Sprintf("%v\nschedule: %#v\n", t.Violation, t.Schedule)
}
