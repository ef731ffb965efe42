package ferrysim

import (
	"fmt"
	"strings"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/sim/internal/picture"
	"github.com/goferry/goferry/sim/internal/records"
)

// illustrate returns a history as a page, in the words of narrate. The preface may be empty,
// and command makes the history again.
func illustrate(trace *records.Trace, preface, command string) picture.Picture {
	page := trace.Picture()
	page.Terms = termsIn(narrate(trace))
	page.About = []string{strings.TrimSpace(preface + " " + introduction(trace.Scenario))}
	page.Again = command
	page.Verdict, page.Broken, _ = strings.Cut(verdict(trace), "\n")

	for i, step := range trace.Steps {
		page.Steps[i] = reword(page.Steps[i], trace.Scenario, step)
	}
	for i, call := range page.Calls {
		page.Calls[i].What = fmt.Sprintf("begins %q", call.What)
	}
	return page
}

// reword replaces the shorthand in drawn, which is the picture of step.
func reword(drawn picture.Step, scenario records.Scenario, step records.Step) picture.Step {
	drawn.Does = operation(step)
	drawn.Event = remark(step)
	drawn.Answer = reply(scenario, step)

	// A write that is refused during an outage has no event of its own.
	if step.Answer == backends.ErrRefused.Error() {
		drawn.Kind = picture.Trouble
	}

	drawn.Store = nil
	for _, state := range step.After {
		description := state.Key + ": " + describeCell(scenario, state.Cell)
		drawn.Store = append(drawn.Store, strings.Split(description, "; ")...)
	}
	return drawn
}

// glossary has the terms that a page may need.
var glossary = []picture.Term{
	{Word: "k", Meaning: "The key of the record, such as an account number."},
	{Word: "fence", Meaning: "The check that rejects a write if the record has changed since it was read."},
	{Word: "marker", Meaning: "The part of a record that says whether its view is up to date."},
	{Word: "flag", Meaning: "A marker that says only whether the record is pending."},
	{Word: "watermark", Meaning: "A marker that counts the entries that have reached the view."},
	{Word: "clear", Meaning: "The write that marks a record as projected."},
	{Word: "row", Meaning: "The copy of one entry in the view. Rows are written one by one (put), in any order. Writing one again must change nothing."},
	{Word: "committed", Meaning: "The entry is stored in the log, but may not be in the view yet."},
	{Word: "projected", Meaning: "The entry is in the view as well as in the log."},
	{Word: "sweeper", Meaning: "A background process that completes the views of pending records."},
	{Word: "the last sweeper", Meaning: "The simulation runs it after all faults are over, and then checks that the view is complete."},
	{Word: "refused", Meaning: "The store rejected the request, and wrote nothing."},
	{Word: "conflict", Meaning: "The record has changed since it was read, so the store wrote nothing."},
	{Word: "outcome unknown", Meaning: "The process got no reply, as after a timeout. A write may have happened, or may still happen."},
	{Word: "on the network", Meaning: "A write that was sent and has not arrived. It can land later, even after its process has crashed."},
	{Word: "injected", Meaning: "The simulation caused this error."},
}

// termsIn returns the terms that a narration uses.
func termsIn(narration string) []picture.Term {
	var terms []picture.Term
	for _, term := range glossary {
		if strings.Contains(narration, " "+term.Word) {
			terms = append(terms, term)
		}
	}
	return terms
}
