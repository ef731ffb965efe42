package sim

import (
	"fmt"
	"os"
	"strings"

	"github.com/goferry/goferry/sim/internal/kit"
)

// Scenario lists the processes and the fault budget of a history of [Kit.Play].
type Scenario struct {
	// Writers has one string for each writer, whose names are w1, w2 and so on. A string has the
	// calls of the writer, separated by spaces, and each letter is an input: "a bc" submits the
	// input a and, when that call has returned, b and c in one batch. The letter a is input 0 of
	// [Kit.Input], and z is input 25.
	Writers []string
	// Sweepers is the number of sweepers, whose names are s1, s2 and so on. Each resumes the key
	// once.
	Sweepers int
	// Retries is the maximum number of retries per call.
	Retries int
	// Faults is how many operations may fail, and Crashes is how many times a process may crash.
	Faults, Crashes int
}

// History is what happened to one key in a call of [Kit.Play].
type History struct {
	// Err names the law that was broken and says what to fix. It is nil if no law was broken.
	Err error
	// ScriptErr names the first step of a [Script] that never happened. It is separate from Err,
	// because a script may have spare steps on purpose, as when it serves several stores. It is nil
	// if a law was broken, or if the script was wrapped in another function. Play also prints the
	// first ScriptErr of a Kit to standard error.
	ScriptErr error

	text string
}

// String returns the history as a table with one line for each operation on the store. If a law was
// broken, the table follows the text of Err.
func (h *History) String() string { return h.text }

// Play makes one history of the pipeline with the store env, on a new key. Whenever more than one
// thing can happen next, Play calls next with the options, and does the one whose index next
// returns. The options have names such as "w1 commit", "w1 commit reply lost", "w1 project crashes,
// write delayed" or "w1's project lands". With the first option the process that went on last goes
// on, without a fault. [Script] chooses options by their names. A property test chooses them at
// random:
//
//	rapid.Check(t, func(t *rapid.T) {
//		history := kit.Play(store, scenario, func(options []string) int {
//			return rapid.IntRange(0, len(options)-1).Draw(t, "next")
//		})
//		if history.Err != nil {
//			t.Log(history)
//			t.FailNow() // rapid shrinks only if the message repeats, and each history has a new key.
//		}
//	})
//
// Call rapid.Check in a test of its own, because it panics in one that has already failed. With a Script,
// check [History].ScriptErr afterwards, which reports a step of the script that never happened.
//
// When every call has returned, one more sweeper resumes the key. Writes that are still delayed
// happen after that. Play checks every operation against the laws of [Kit.Test], and compares the
// result of every call with what the store holds. In these histories the step may reject inputs.
// Every call begins with a read, so only [Kit.Test] tries the fold's Guess.
//
// Each Kit begins with the same key. So make the Kit outside the property, or give each one an empty store.
//
// A failure may depend on the key, and rapid must be able to repeat it. So after a failure inside a
// property, Play uses the same key for every other store that does not have it. For the same store,
// it returns that failure again if the scenario, the inputs and the choices are the same. A fail
// file does not have the key: to replay such a failure, let [Kit.Key] begin with it.
//
// Play panics if a field of the Kit is missing, or if Scenario.Writers has other letters than a to
// z.
func (k *Kit[R, E, K, I, ID, S, O]) Play(env R, s Scenario, next func(options []string) int) *History {
	if k.subject.Log == nil {
		if err := k.prepare(); err != nil {
			panic("sim: " + err.Error())
		}
	}
	cast := kit.Cast{Sweepers: s.Sweepers, Retries: s.Retries, Faults: s.Faults, Crashes: s.Crashes}
	for _, calls := range s.Writers {
		cast.Writers = append(cast.Writers, callsOf(calls))
	}

	steps := stepsOf(next)
	h, v := k.play(env, cast, next)
	if v != nil {
		text := describe(v)
		if k.requests != nil {
			text += "\nKit.Test checks each request of the table by itself, and can name the one at fault."
		}
		return &History{Err: v, text: text}
	}

	var events []string
	for _, step := range h.Steps {
		events = append(events, step.Name())
	}
	scriptErr := checkScript(steps, events)
	if scriptErr != nil && !k.warnedOfScript {
		// Play has no test to log to, and examples compare their standard output.
		fmt.Fprintln(os.Stderr, scriptErr)
		k.warnedOfScript = true
	}
	return &History{ScriptErr: scriptErr, text: table(h)}
}

// callsOf parses the calls of a writer.
func callsOf(words string) (calls [][]int) {
	for _, word := range strings.Fields(words) {
		var ns []int
		for _, letter := range word {
			if letter < 'a' || letter > 'z' {
				panic(fmt.Sprintf("sim: Scenario.Writers has %q, but only letters from a to z are allowed", letter))
			}
			ns = append(ns, int(letter-'a'))
		}
		calls = append(calls, ns)
	}
	return calls
}
