package sim

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// Script returns a function for [Kit.Play] that makes the given steps happen, in order. For example, this
// script loses the reply to the first writer's commit, and then lets the second writer read:
//
//	sim.Script("w1 commit reply lost", "w2 read")
//
// A step is the beginning of an option's name: a process, an operation, and perhaps a fault. The script
// chooses such an option as soon as there is one, and then waits for its next step. In between it chooses the
// first option, so that nothing else goes wrong. Check [History.ScriptErr] to be sure that every step has
// happened.
//
// The operations are read, commit and project. With [ForRows] and [ForRowStore], missing, put and clear take
// the place of project.
//
// The only fault of read and missing is "fails". A write has four: "refused", as by a throttle, "reply lost",
// "reply lost, write delayed" and "crashes, write delayed".
func Script(steps ...string) func(options []string) int {
	return (&script{steps}).choose
}

// script has the steps that have not been chosen yet.
type script struct{ steps []string }

// askForSteps, as the first option, makes a script copy its steps over the other options and return their number.
// Play gets only a function, so it has no other way to ask.
const askForSteps = "\x00steps"

func (s *script) choose(options []string) int {
	if len(options) > 0 && options[0] == askForSteps {
		copy(options[1:], s.steps)
		return len(s.steps)
	}

	for i, option := range options {
		if len(s.steps) > 0 && strings.HasPrefix(option, s.steps[0]) {
			s.steps = s.steps[1:]
			return i
		}
	}
	return 0
}

// stepsOf returns the remaining steps of next if Script has made it. It does not call any other function.
func stepsOf(next func(options []string) int) []string {
	// All values of one method share their code pointer. Closures do not, once they are inlined.
	if reflect.ValueOf(next).Pointer() != reflect.ValueOf(Script()).Pointer() {
		return nil
	}

	question := []string{askForSteps}
	question = append(question, make([]string, next(question))...)
	next(question)
	return question[1:]
}

// checkScript returns an error unless steps are among events, in order. A step also counts if it happened without
// being chosen: as the only option, or as a delayed write that lands at the end.
func checkScript(steps, events []string) error {
	rest := events
	for n, step := range steps {
		at := slices.IndexFunc(rest, func(event string) bool { return strings.HasPrefix(event, step) })
		if at < 0 {
			return fmt.Errorf("sim: step %d of the script, %q, never happened. The history is: %s.\n"+
				"To fix: Check the step's name, and the Faults, Crashes and Retries of the Scenario. "+
				"Remove any earlier step that was the only option, because the script keeps waiting for it",
				n+1, step, strings.Join(events, "; "))
		}
		rest = rest[at+1:]
	}
	return nil
}
