package sim

import (
	"cmp"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/sim/internal/kit"
	"github.com/goferry/goferry/sim/internal/reach"
	"github.com/goferry/goferry/sim/internal/snapshot"
)

// longHistories is the name of a subtest.
const longHistories = "long histories"

const (
	// largeBody is the size above which a history may examine only a sample of its bodies.
	largeBody = 2048
	// sampleEvery is prime, so that the sample meets every phase of a body that is emptied after a round number of inputs.
	sampleEvery = 13
)

// stepWalk is the [reach.Walk] of a [StepKit]. It collects inputs, and checks the rules at its end.
type stepWalk[I any, ID comparable, B, O any] struct {
	t     *testing.T
	kit   *StepKit[I, ID, B, O]
	tally *reach.Tally[I]

	body    B
	inputs  []I
	outputs []O
	applied map[ID]bool

	passedAge int // See [reach.Long].
	repeated  int // How many of inputs have led to ages up to passedAge.
}

func (k *StepKit[I, ID, B, O]) newWalk(t *testing.T, tally *reach.Tally[I]) *stepWalk[I, ID, B, O] {
	return &stepWalk[I, ID, B, O]{t: t, kit: k, tally: tally, applied: map[ID]bool{}}
}

func (k *StepKit[I, ID, B, O]) shortHistories(t *testing.T) *rapid.Generator[[]I] {
	const most = 20
	if k.InputFor == nil {
		return rapid.SliceOfN(k.Input, 1, most)
	}

	return rapid.Custom(func(rt *rapid.T) []I {
		inputs := reach.Following[I](k.newWalk(t, &reach.Tally[I]{}))
		return rapid.SliceOfN(inputs, 1, most).Draw(rt, "inputs")
	})
}

// counting returns r with a check that also adds its inputs to tally.
func (k *StepKit[I, ID, B, O]) counting(r rule[I], tally *reach.Tally[I]) rule[I] {
	return rule[I]{r.law, func(t *testing.T, inputs []I) string {
		broken := r.check(t, inputs)

		w := k.newWalk(t, tally)
		for _, input := range inputs {
			w.Apply(input)
		}
		tally.Measure(w.State(), len(w.outputs))
		return broken
	}}
}

func (k *StepKit[I, ID, B, O]) testLong(t *testing.T, tally *reach.Tally[I]) {
	t.Helper()
	long := *k
	long.long = true
	start := func(passedAge int) reach.Walk[I] {
		w := long.newWalk(t, tally)
		w.passedAge = passedAge
		return w
	}

	reach.Long[I]{Length: k.Length, Start: start, Tally: tally}.Check(t)
}

// Inputs implements [reach.Walk].
func (w *stepWalk[I, ID, B, O]) Inputs() *rapid.Generator[I] {
	if w.kit.InputFor == nil {
		return w.kit.Input
	}
	return cmp.Or(w.kit.InputFor(w.body, slices.Clone(w.outputs)), w.kit.Input)
}

// Apply implements [reach.Walk].
func (w *stepWalk[I, ID, B, O]) Apply(input I) (reach.Verdict, bool) {
	verdict := w.decide(input)
	w.tally.Count(input, verdict, nil)
	return verdict, true
}

func (w *stepWalk[I, ID, B, O]) decide(input I) reach.Verdict {
	id := w.kit.id(input)
	if w.kit.long && w.applied[id] {
		return reach.Duplicate // It may have left a window that is large enough for the retries of production.
	}

	w.inputs = append(w.inputs, input)
	if len(w.outputs) < w.passedAge {
		w.repeated++
	}
	next, output, changed := w.kit.step(w.body, input)

	switch {
	case changed:
		w.body = next
		w.outputs = append(w.outputs, output)
		w.applied[id] = true
		return reach.Accepted
	case w.applied[id]:
		return reach.Duplicate
	}
	return reach.Rejected
}

// State implements [reach.Walk].
func (w *stepWalk[I, ID, B, O]) State() snapshot.Value { return snapshot.Of(w.body) }

// End implements [reach.Walk].
func (w *stepWalk[I, ID, B, O]) End() *kit.Violation {
	if w.kit.Length != 0 || w.repeated == 0 || w.State().Size() <= largeBody {
		return w.kit.checkRules(w.t, w.inputs)
	}

	sampling := *w.kit
	sampling.sampled = min(w.repeated, len(w.inputs)-1) // The last body is always examined.
	broken := sampling.checkRules(w.t, w.inputs)
	if broken == nil {
		return nil
	}

	// The sample may have missed the cause, and found only its effect on a later stage or law.
	return cmp.Or(w.kit.checkRules(w.t, w.inputs), broken)
}

// skipsBodyAt reports whether a rule may omit a slow check of the body of a stage. Those checks take most of a test's
// time, which grows with the square of the length if a body keeps its IDs.
func (k *StepKit[I, ID, B, O]) skipsBodyAt(stage int) bool {
	return stage < k.sampled && stage%sampleEvery != 0
}

// checkRules returns the first law that inputs break, or nil.
func (k *StepKit[I, ID, B, O]) checkRules(t *testing.T, inputs []I) *kit.Violation {
	for _, r := range k.rules() {
		if text := r.check(t, inputs); text != "" {
			return &kit.Violation{Law: r.law, Text: text}
		}
	}
	return nil
}
