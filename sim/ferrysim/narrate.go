package ferrysim

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/goferry/goferry/sim/internal/records"
	"github.com/goferry/goferry/sim/internal/store"
)

// narrate returns a history as text for people: what it is about, its steps, and the verdict.
func narrate(trace *records.Trace) string {
	var text strings.Builder
	n := narrator{out: &text, trace: trace, described: map[string]string{}}

	fmt.Fprintf(&text, "Scenario: %s\n%s\n\n", trace.Scenario.Name, introduction(trace.Scenario))
	for i, step := range trace.Steps {
		n.step(i+1, step)
	}
	fmt.Fprintf(&text, "\n%s\n", verdict(trace))
	return text.String()
}

type narrator struct {
	out       io.Writer
	trace     *records.Trace
	described map[string]string // the last description of each key, which is repeated only if it changes
	inTransit []string          // likewise
}

// introduction says who takes part in a scenario, and what its store holds.
func introduction(scenario records.Scenario) string {
	var names []string
	for _, process := range scenario.Processes {
		names = append(names, process.Name+role(process))
	}

	text := fmt.Sprintf("Processes on one simulated store: %s.\nEach key has a record with a version and a log of entries (a, b, ...)", strings.Join(names, ", "))
	if scenario.Layout != records.LogOnly {
		text += ",\nand a view that copies the log. A record is pending until it is marked as projected to the view"
	}
	return text + "."
}

// role says what a process is, going by its first call.
func role(p records.Process) string {
	switch {
	case len(p.Calls) == 0:
		return ""
	case p.Calls[0].Look:
		return " (a reader)"
	case len(p.Calls[0].Inputs) == 0:
		return " (a sweeper)"
	}
	return " (a writer)"
}

func (n *narrator) step(number int, s records.Step) {
	detail := func(format string, args ...any) { fmt.Fprintf(n.out, "       "+format+"\n", args...) }

	fmt.Fprintf(n.out, "%3d  %s\n", number, n.action(number, s))
	for _, state := range s.After {
		description := describeCell(n.trace.Scenario, state.Cell)
		isAbsent := state.Cell.Record.Version == 0 && len(state.Cell.Record.Log)+len(state.Cell.View) == 0
		if description != n.described[state.Key] && !isAbsent {
			detail("the store now has %s: %s", state.Key, description)
			n.described[state.Key] = description
		}
	}

	if len(s.Network) > 0 && !slices.Equal(s.Network, n.inTransit) {
		detail("still on the network: %s", strings.Join(s.Network, ", "))
	}
	n.inTransit = s.Network

	if s.Returned != "" {
		detail("%s returns: %s", s.Process, s.Returned)
	}
}

var verbs = map[string]string{
	store.Read.String():    "reads %s",
	store.Commit.String():  "commits %s with the log %v",
	store.Project.String(): "projects %s to the view as %v",
	store.Missing.String(): "asks which rows of %s are missing among %v",
	store.Put.String():     "writes a row of %s: %v",
	store.Clear.String():   "marks %s as projected up to %v",
	store.Look.String():    "queries %s and its view",
}

// action says who did what in a step, what was unusual about it, and what the store replied.
func (n *narrator) action(number int, s records.Step) string {
	who := s.Process
	for _, call := range n.trace.Calls {
		if call.Began == number && call.Process == s.Process {
			who = fmt.Sprintf("%s begins %q and", s.Process, call.Call)
		}
	}

	if s.Process == "" {
		return s.Event
	}

	action := strings.TrimSpace(who + " " + operation(s))
	if s.Event != "" {
		action += " " + remark(s)
	}
	if answer := reply(n.trace.Scenario, s); answer != "" {
		action += " -> " + answer
	}
	return action
}

// operation says what a step asked of the store, if anything.
func operation(s records.Step) string {
	switch verb := verbs[s.Op]; {
	case strings.Contains(verb, "%v"):
		return fmt.Sprintf(verb, s.Key, s.IDs)
	case verb != "":
		return fmt.Sprintf(verb, s.Key)
	}
	return ""
}

// remark says what was unusual about a step, if anything.
func remark(s records.Step) string {
	switch s.Event {
	case "":
		return ""
	case records.Refuse.String():
		// The refusal of a single write is what backends/faults calls a throttle.
		return "(throttled)"
	}
	return "(" + s.Event + ")"
}

// reply says what the store replied in a step, if anything.
func reply(scenario records.Scenario, s records.Step) string {
	switch {
	case s.Record == nil:
		return s.Answer
	case s.Op == store.Commit.String():
		return "done"
	}
	return describeRecord(scenario, *s.Record)
}

func describeCell(scenario records.Scenario, cell store.Cell) string {
	text := describeRecord(scenario, cell.Record)
	if scenario.Layout != records.LogOnly {
		text += fmt.Sprintf("; view %v", cell.View)
	}
	return text
}

func describeRecord(scenario records.Scenario, r store.Record) string {
	text := fmt.Sprintf("version %d, log %v", r.Version, r.Log)

	switch marker := scenario.Store.Marker; {
	case scenario.Layout == records.LogOnly:
		return text
	case marker == store.Watermark:
		return fmt.Sprintf("%s, %d marked as projected", text, r.Marker)
	case marker.Pending(r):
		return text + ", pending"
	}
	return text + ", not pending"
}

// verdict says whether every guarantee held. If one did not, a second line says what happened.
func verdict(trace *records.Trace) string {
	v := trace.Violation
	if v == nil {
		return "OK: every guarantee held in this history."
	}
	return fmt.Sprintf("BROKEN at step %d. %s (the law %q).\nWhat happened: %s.", len(trace.Steps), records.Meaning[v.Law], v.Law, v.Text)
}
