package ordertest

import "fmt"

// domain is a step whose decisions depend on the order of its inputs. States and operations are numbers.
type domain struct {
	name          string
	starts        []int
	ops, rivalOps []int
	decide        func(state, op int) (next int, accepted bool)
}

// lock has the operations 0, which unlocks, and 1, which locks. It rejects one that would change nothing.
var lock = domain{name: "lock", starts: []int{0, 1}, ops: []int{0, 1}, rivalOps: []int{0, 1}, decide: set}

func set(state, value int) (next int, accepted bool) { return value, state != value }

// style says how much an answer and a row tell.
type style string

const (
	full  style = "full"  // They have the state.
	terse style = "terse" // They say only yes or no.
	timed style = "timed" // Like full, and the row of an outbox has a time, which no store returns exactly.
)

func (s style) say(accepted bool, state int) string {
	word := "no"
	if accepted {
		word = "ok"
	}

	if s == terse {
		return word
	}
	return fmt.Sprint(word, state)
}

// rules are the user's program.
type rules struct {
	domain domain
	style  style
}

// decide returns the next state and the answer to an input that is no duplicate.
func (r rules) decide(state int, in input) (next int, text string, accepted bool) {
	switch in.kind {
	case bad:
		panic("a bad input")
	case opening:
		next, accepted = in.op, true
	default:
		next, accepted = r.domain.decide(state, in.op)
	}

	if !accepted {
		next = state
	}
	return next, r.style.say(accepted, next), accepted
}

type inputKind int

const (
	ordinary inputKind = iota
	opening            // It sets the state to op, and is committed before the history begins.
	bad                // The step panics.
)

type input struct {
	id   string
	op   int
	kind inputKind
}

func (in input) ident() string { return in.id }

func (in input) String() string {
	switch in.kind {
	case bad:
		return in.id + ":bad"
	case opening:
		return in.id + ":duplicate"
	}
	return fmt.Sprint(in.id, ":", in.op)
}

// answer is what a caller is told.
type answer struct {
	text  string
	isNew bool // An outbox has said that the input was accepted and is no duplicate.
	err   error
}

func (a answer) failed() bool { return a.err != nil }

func (a answer) String() string {
	if a.failed() {
		return "error"
	}
	return a.text
}

// row is an accepted input with its answer.
type row struct{ id, text string }
