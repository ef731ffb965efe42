package records

import (
	"errors"
	"fmt"
	"strings"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/sim/internal/explore"
	"github.com/goferry/goferry/sim/internal/picture"
	"github.com/goferry/goferry/sim/internal/store"
)

// Trace is one run: what happened, and whether a law was broken.
type Trace struct {
	Scenario Scenario
	// Schedule is what the chooser chose. Replay of it makes the same trace.
	Schedule []int
	Steps    []Step
	// Calls are the calls in the order of their first operations.
	Calls []Made
	// Violation is nil if every law held. It then happened in the last step.
	Violation *explore.Violation
}

// Step is one thing that happened.
type Step struct {
	// Process is who did it, or whose write it was; empty for the end of outages.
	Process string
	// Op is an operation of the store, or empty.
	Op  string
	Key string
	// IDs are what the operation carried.
	IDs []store.ID
	// Event says what was unusual: the fault, the crash, a late landing. Mostly empty.
	Event string
	// Answer is what the store replied, empty if the reply was lost.
	Answer string
	// Record is the record in the reply to a read or a commit, or nil.
	Record *store.Record
	// Returned is what the call returned that ended with this step, if one did.
	Returned string
	// After is the store after the step, one cell per key.
	After []State
	// Network are the writes that are still out.
	Network []string
}

// State is what the store has of a key.
type State struct {
	Key  string
	Cell store.Cell
}

// Made is a call that was made.
type Made struct {
	Process string
	Call    Call
	// Began and Ended number the steps, from 1, of the first and the last operation. Ended is 0 if
	// the call did not return: its process crashed.
	Began, Ended int
	// Outcomes is what a call with inputs returned, one per input.
	Outcomes []Outcome
	// Left is what a sweeper's visit returned.
	Left projected.Projection[store.ID]
	// View is what a look returned, and Log the log at that moment.
	View, Log []store.ID
	Err       error
}

// String says what the call returned: nothing if the process crashed.
func (r Made) String() string {
	switch {
	case r.Ended == 0:
		return "nothing"
	case r.Call.Look:
		return fmt.Sprintf("view %v", r.View)
	case r.Err != nil && len(r.Call.Inputs) > 0:
		return "failed: " + r.Err.Error()
	case r.Err != nil:
		return "resume failed: " + r.Err.Error()
	case len(r.Call.Inputs) == 0 && len(r.Left) == 0:
		return "nothing pending"
	case len(r.Call.Inputs) == 0:
		return fmt.Sprintf("still pending: %v", r.Left)
	}
	var answers []string
	for i, out := range r.Outcomes {
		if i == len(r.Call.Inputs) {
			answers = append(answers, "and more")
			break
		}
		a := fmt.Sprintf("%v %v", r.Call.Inputs[i].ID, out.Status)
		if out.Result == Rejected {
			a += " (rejected)"
		}
		answers = append(answers, a)
	}
	return strings.Join(answers, ", ")
}

// note begins the step of an option.
func (w *world) note(o option) {
	if w.trace == nil {
		return
	}
	switch o.kind {
	case heal:
		w.noteStep(Step{Event: "outages end"})
		return
	case deliver:
		l := w.network[o.letter]
		w.noteStep(Step{Process: l.from, Op: l.req.Op.String(), Key: l.req.Key, IDs: argument(l.req), Event: "lands late"})
		return
	}
	p := w.processes[o.process]
	s := Step{Process: p.spec.Name, Op: p.req.Op.String(), Key: p.req.Key, IDs: argument(p.req)}
	switch {
	case o.kind == crash:
		s.Event = "crashes, and the write may land"
	case o.kind == cancel:
		s.Op, s.IDs, s.Event = "", nil, "the caller leaves"
	case o.fault != NoFault:
		s.Event = o.fault.String()
	}
	w.noteStep(s)
}

func (w *world) noteStep(s Step) {
	if w.trace != nil {
		w.finishStep()
		w.trace.Steps = append(w.trace.Steps, s)
	}
}

// finishStep adds the state after the last step.
func (w *world) finishStep() {
	if w.trace == nil || len(w.trace.Steps) == 0 {
		return
	}
	s := &w.trace.Steps[len(w.trace.Steps)-1]
	for _, key := range w.store.Keys() {
		s.After = append(s.After, State{Key: key, Cell: *w.store.Cell(key)})
	}
	for _, l := range w.network {
		s.Network = append(s.Network, l.from+" "+operation(l.req))
	}
}

// noteAnswer notes what the store replied. It is called before the process goes on, so that the
// reply is in the step of its operation.
func (w *world) noteAnswer(r store.Request, a store.Answer) {
	if w.trace == nil {
		return
	}
	s := &w.trace.Steps[len(w.trace.Steps)-1]
	switch {
	case a.Err != nil:
		s.Answer = class(a.Err)
	case r.Op == store.Read, r.Op == store.Commit:
		s.Answer = fmt.Sprintf("v%d m%d %v", a.Record.Version, a.Record.Marker, a.Record.Log)
		s.Record = new(a.Record)
	case r.Op == store.Missing, r.Op == store.Look:
		s.Answer = fmt.Sprint(a.Rows)
	default:
		s.Answer = "done"
	}
}

// returned notes that the call of p returned. fill adds what it returned.
func (w *world) returned(p *process, fill func(*Made)) {
	if w.trace == nil || p.dead {
		return
	}
	r := &w.trace.Calls[p.call.number]
	r.Ended = w.steps
	fill(r)
	w.trace.Steps[len(w.trace.Steps)-1].Returned = r.String()
}

func argument(r store.Request) []store.ID {
	switch r.Op {
	case store.Put:
		return []store.ID{r.Row}
	case store.Commit:
		return r.Log
	case store.Read, store.Look:
		return nil
	}
	return r.Held.Log
}

func class(err error) string {
	if e, ok := errors.AsType[*backends.Error](err); ok {
		return e.Class.Error()
	}
	return err.Error()
}

// String returns the trace as a table, one step a line, with the law that was broken and the
// schedule.
func (t *Trace) String() string {
	var steps [][]string
	for _, s := range t.Steps {
		store := s.states()
		if s.Returned != "" {
			store += fmt.Sprintf("; %s returns: %s", s.Process, s.Returned)
		}
		steps = append(steps, []string{s.Process, s.Does(), s.Answer, store})
	}
	text := picture.Text([]string{"process", "does", "answer", "store"}, steps)
	if t.Violation != nil {
		text += t.Violation.Error() + "\n"
	}
	return text + fmt.Sprintf("schedule: %#v\n", t.Schedule)
}

// Does says what the step did, such as "commit k [a] - answer lost".
func (s Step) Does() string {
	parts := []string{s.Op, s.Key}
	if len(s.IDs) > 0 {
		parts = append(parts, fmt.Sprint(s.IDs))
	}
	if s.Event != "" {
		parts = append(parts, "- "+s.Event)
	}
	return strings.TrimSpace(strings.Join(parts, " "))
}

func (s Step) states() string {
	var parts []string
	for _, a := range s.After {
		r := a.Cell.Record
		parts = append(parts, fmt.Sprintf("%s v%d m%d log %v view %v", a.Key, r.Version, r.Marker, r.Log, a.Cell.View))
	}
	if len(s.Network) > 0 {
		parts = append(parts, "out: "+strings.Join(s.Network, ", "))
	}
	return strings.Join(parts, "; ")
}
