package sim

import (
	"fmt"
	"os"
	"strings"

	"github.com/goferry/goferry/sim/internal/kit"
)

// Scenario says who takes part in a history of [Kit.Play], and how much may go wrong.
type Scenario struct {
	// Writers has one string for each writer. The writers are named w1, w2 and so on.
	//
	// In a string, each letter is an input, and spaces separate the batches. "a bc" submits the input a,
	// waits for the answer, and then submits b and c in one batch. The letter a is input 0 of [Kit.Input],
	// and z is input 25.
	Writers []string

	// Sweepers is the number of sweepers, which are named s1, s2 and so on. Each visits the key once.
	Sweepers int

	// Retries is how often each batch may be retried.
	Retries int
	// Faults is how many operations may fail, and Crashes is how many times a process may crash.
	Faults, Crashes int
}

// History is the result of [Kit.Play]: what has happened to the key, and whether a law was broken.
type History struct {
	// Err names the law that was broken and says what to fix. It is nil if no law was broken.
	Err error

	// ScriptErr names the first step of a [Script] that never happened. Check it, or a misspelled step makes
	// a test pass without its fault. It is separate from Err because a script may have spare steps on
	// purpose, as when it serves several stores.
	//
	// ScriptErr is nil if a law was broken, or if you have wrapped the script in another function. Play also
	// prints the first ScriptErr of each Kit to standard error.
	ScriptErr error

	text string
}

// String returns the history as a table with one line for each operation on the store. If a law was
// broken, the table follows the text of Err.
func (h *History) String() string { return h.text }

// Play runs one history of the pipeline on the store env, with a new key, and lets you choose the faults. Use
// it to reproduce a particular failure, or in a property test of your own.
//
// Whenever more than one thing can happen, Play calls next with the options, and next returns the index of
// its choice. The options have names such as "w1 commit", "w1 commit reply lost", "w1 project crashes, write
// delayed" and "w1's project lands". The first option always lets the process that ran last go on, without a
// fault.
//
// [Script] chooses options by their names. Afterwards, check [History].ScriptErr as well as Err.
//
// When every batch has returned, one more sweeper visits the key. Writes that are still delayed arrive after
// that. Play checks every operation against the laws of [Kit.Test], and compares the results of every batch
// with what the store holds. Unlike in Test, the step may reject inputs, and the fold's Guess is never used.
//
// Play panics if a required field of the Kit is missing, or if Scenario.Writers has letters other than a to
// z.
//
// # In a property test
//
// To choose at random, let rapid draw the index:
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
// Give rapid.Check a test of its own, because it panics in a test that has already failed. Make the Kit
// outside the property, or give each Kit an empty store, because every new Kit begins with the same key.
//
// A failure may depend on the key, as when a store mangles "a/b", and rapid must be able to repeat the
// failure. After a failure inside a property, Play therefore uses the same key again on every store that does
// not have it yet. On the same store, Play returns the earlier failure if the scenario, the inputs and the
// choices are the same. A fail file of rapid does not record the key. To replay such a failure from a file,
// let [Kit.Key] begin with that key.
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
