package reach

import (
	"fmt"
	"strings"

	"github.com/goferry/goferry/internal/base/stack"
	"github.com/goferry/goferry/sim/internal/kit"
	"github.com/goferry/goferry/sim/internal/snapshot"
)

// The laws of both kits.
var (
	Returns = kit.Law{
		Name: "nothing panics",
		Fix: "Reject an input that cannot be applied. " +
			"The state of a new key is the zero value, whose maps and pointers are nil, and maps.Clone keeps them nil.",
	}
	Holds = kit.Law{
		Name: "the invariant holds",
		Fix: "Look at what the step has made of the last of these inputs: it may compute a wrong result, or have to reject that input. " +
			"The inputs of different callers can commit in any order.",
	}
)

// ReplayAdvice ends a report.
const ReplayAdvice = "To replay this, pass the -rapid.failfile or -rapid.seed above."

// ErrorText quotes err, with its place if it is a panic.
func ErrorText(err error) string {
	if place := stack.PlaceOfPanic(err); place != "" {
		return snapshot.Sprintf("%q", err) + " at " + place
	}
	return snapshot.Sprintf("%q", err)
}

// NameOf returns the name of an input in a report. Its ID would not do, because inputs may share one.
func NameOf(input int) string { return fmt.Sprint("i", input+1) }

// Last returns the last lines of a text, after one that says how many it omits.
func Last(most int, text string) string {
	lines := strings.SplitAfter(text, "\n")
	omitted := len(lines) - 1 - most
	if omitted <= 0 {
		return text
	}
	return fmt.Sprintf("(%d earlier lines are omitted)\n%s", omitted, strings.Join(lines[omitted:], ""))
}

func (h *history) report() string {
	var inputs strings.Builder
	for n, s := range h.steps {
		fmt.Fprintf(&inputs, "%s is %v", NameOf(n), s.input.AsInput())
		if s.verdict != Accepted {
			fmt.Fprintf(&inputs, " (%v)", s.verdict)
		}
		inputs.WriteString("\n")
	}

	return fmt.Sprintf("sim: %v\nThe history has %d inputs, which were applied in order without faults:\n%s"+
		"If no real key can get there, draw smaller values or lower Length. %s",
		h.broken, len(h.steps), Last(8, inputs.String()), ReplayAdvice)
}
