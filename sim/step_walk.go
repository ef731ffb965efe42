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

// stepWalk is the [reach.Walk] of a [StepKit]. It collects inputs, and checks the rules at its end.
type stepWalk[I any, ID comparable, B, O any] struct {
	t     *testing.T
	kit   *StepKit[I, ID, B, O]
	tally *reach.Tally[I]

	body    B
	inputs  []I
	outputs []O
	applied map[ID]bool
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
	start := func() reach.Walk[I] { return long.newWalk(t, tally) }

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
	for _, r := range w.kit.rules() {
		if text := r.check(w.t, w.inputs); text != "" {
			return &kit.Violation{Law: r.law, Text: text}
		}
	}
	return nil
}
