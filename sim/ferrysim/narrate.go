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

	n.introduce()
	for i, step := range trace.Steps {
		n.step(i+1, step)
	}
	n.conclude()
	return text.String()
}

type narrator struct {
	out       io.Writer
	trace     *records.Trace
	described map[string]string // the last description of each key, which is repeated only if it changes
	inTransit []string          // likewise
}

func (n *narrator) introduce() {
	scenario := n.trace.Scenario
	var names []string
	for _, process := range scenario.Processes {
		names = append(names, process.Name+role(process))
	}

	fmt.Fprintf(n.out, "Scenario: %s\n", scenario.Name)
	fmt.Fprintf(n.out, "Processes on one simulated store: %s.\nEach key has a record with a version and a log of entries (a, b, ...)", strings.Join(names, ", "))
	if scenario.Layout != records.LogOnly {
		fmt.Fprint(n.out, ",\nand a view that copies the log. A record is pending until it is marked as projected to the view")
	}
	fmt.Fprint(n.out, ".\n\n")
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
		description := n.record(state.Cell.Record)
		if n.trace.Scenario.Layout != records.LogOnly {
			description += fmt.Sprintf("; view %v", state.Cell.View)
		}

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

	action := who
	switch verb := verbs[s.Op]; {
	case s.Process == "":
		return s.Event
	case strings.Contains(verb, "%v"):
		action += " " + fmt.Sprintf(verb, s.Key, s.IDs)
	case verb != "":
		action += " " + fmt.Sprintf(verb, s.Key)
	}

	if s.Event != "" {
		action += " (" + s.Event + ")"
	}
	switch {
	case s.Record != nil && s.Op == store.Commit.String():
		action += " -> done"
	case s.Record != nil:
		action += " -> " + n.record(*s.Record)
	case s.Answer != "":
		action += " -> " + s.Answer
	}
	return action
}

func (n *narrator) record(r store.Record) string {
	scenario := n.trace.Scenario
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

func (n *narrator) conclude() {
	v := n.trace.Violation
	if v == nil {
		fmt.Fprintln(n.out, "\nOK: every guarantee held in this history.")
		return
	}
	fmt.Fprintf(n.out, "\nBROKEN at step %d. %s (the law %q).\nWhat happened: %s.\n", len(n.trace.Steps), records.Meaning[v.Law], v.Law, v.Text)
}
