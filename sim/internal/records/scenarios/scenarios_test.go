package scenarios_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/goferry/goferry/sim/internal/gallery"
	"github.com/goferry/goferry/sim/internal/records"
)

// TestScenarios has the situations that the two writes are there for, each by a script.
func TestScenarios(t *testing.T) {
	t.Parallel()
	for _, story := range gallery.Stories() {
		t.Run(story.Name, func(t *testing.T) {
			t.Parallel()
			trace := records.Run(story.Scenario(), &story.Script)
			if trace.Violation != nil || len(story.Script) > 0 {
				t.Fatalf("never on offer: %q\n%v", story.Script, trace)
			}
			if got := summary(trace); !slices.Equal(got, story.Want) {
				t.Errorf("got %q, want %q\n%v", got, story.Want, trace)
			}
		})
	}
}

// summary returns what the calls of the processes returned, and the view at the end.
func summary(trace *records.Trace) (lines []string) {
	for _, c := range trace.Calls {
		if slices.ContainsFunc(trace.Scenario.Processes, func(p records.Process) bool { return p.Name == c.Process }) {
			lines = append(lines, c.Process+": "+c.String())
		}
	}
	last := trace.Steps[len(trace.Steps)-1]
	return append(lines, fmt.Sprint(last.After[0].Cell.View))
}
