// Package reach takes a user's step to states that short random histories miss, and says what a test has reached.
// sim.ForOutboxStep and sim.ForStep share it.
//
// Each kit implements a [Walk], which applies inputs one at a time and checks the kit's laws. [Following] draws inputs
// that depend on a walk's state, [Long] makes walks of hundreds of inputs, and a [Tally] counts what became of them.
package reach

import (
	"pgregory.net/rapid"

	"github.com/goferry/goferry/sim/internal/kit"
	"github.com/goferry/goferry/sim/internal/snapshot"
)

// Verdict is what became of an input.
type Verdict int

// The verdicts.
const (
	Accepted Verdict = iota
	Rejected
	Duplicate
)

func (v Verdict) String() string { return [...]string{"accepted", "rejected", "duplicate"}[v] }

// Walk is a history without a store or faults. It begins at the zero state.
type Walk[I any] interface {
	// Inputs returns the generator of the next input.
	Inputs() *rapid.Generator[I]
	// Apply decides an input. It returns false if it knows that a law is broken, and then ignores further inputs.
	Apply(input I) (verdict Verdict, ok bool)
	// State returns the current state.
	State() snapshot.Value
	// End makes the remaining checks, and returns the law that the walk has broken, or nil.
	End() *kit.Violation
}

// Following returns a generator that draws each input from the state of w, and applies it. It serves one history.
func Following[I any](w Walk[I]) *rapid.Generator[I] {
	return rapid.Custom(func(t *rapid.T) I {
		input := w.Inputs().Draw(t, "input")
		w.Apply(input)
		return input
	})
}
