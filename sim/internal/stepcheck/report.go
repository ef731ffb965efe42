package stepcheck

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/goferry/goferry/sim/internal/picture"
)

// nameOf returns the name of an input in a report. Its ID would not do, because inputs may share one.
func nameOf(input int) string { return fmt.Sprint("i", input+1) }

func namesOf(entries []entry) (names []any) {
	for _, e := range entries {
		names = append(names, nameOf(e.input))
	}
	return names
}

// report describes a history that has broken a law.
func (h *history[S, I, Row]) report() string {
	violation := h.broken
	if violation.Law == preserved || violation.Law == agrees {
		violation = cmp.Or(h.model.findRandomness(), violation)
	}

	var text strings.Builder
	fmt.Fprintf(&text, "sim: %v\n", violation)
	for n, in := range h.model.inputs {
		fmt.Fprintf(&text, "%s is %v\n", nameOf(n), in.drawn)
	}

	var lines [][]string
	for _, step := range h.steps {
		does := step.Op
		if len(step.IDs) > 0 {
			does += fmt.Sprint(" ", step.IDs)
		}
		if step.Event != "" {
			does += " - " + step.Event
		}
		lines = append(lines, []string{step.Who, does, step.Answer, step.Returned})
	}
	if len(lines) > 0 {
		text.WriteString(picture.Text([]string{"who", "does", "state", ""}, lines))
	}

	fmt.Fprintf(&text, "The key is %q. To replay this, pass the -rapid.failfile or -rapid.seed above.", h.key)
	return text.String()
}
