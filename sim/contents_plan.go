package sim

import (
	"fmt"
	"slices"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/sim/internal/kit"
)

// contentsPlan is all that rapid draws for one history of the subtest "contents".
type contentsPlan[K, I any, ID comparable] struct {
	key K
	// inputs have distinct IDs, so that a letter of the report can stand for both an input and its ID.
	inputs []I
	ids    []ID
	// writers has the calls of each writer. A call is a list of indexes into inputs.
	writers    [2][][]int
	wholePuts  bool
	deviations []deviation

	// broken is set if InputFor has panicked. Such a plan is not played.
	broken *kit.Violation
}

// GoString is what rapid logs.
func (p *contentsPlan[K, I, ID]) GoString() string {
	return fmt.Sprintf("of length %d", len(p.inputs))
}

// deviation is a fault or a switch to another process. A list of these reaches the end of a history. One with a
// choice for each step would not, because rapid prefers short lists.
type deviation struct {
	// after is the number of ordinary steps since the previous deviation.
	after  int
	option int
}

func drawDeviation(t *rapid.T) deviation {
	return deviation{after: rapid.IntRange(0, 8).Draw(t, "after"), option: rapid.IntRange(1, 15).Draw(t, "option")}
}

// drawPlan draws a plan for a new key.
func (k *Kit[R, E, K, I, ID, S, O]) drawPlan(t *rapid.T) *contentsPlan[K, I, ID] {
	_, key := k.subject.NumberedKey()
	plan := &contentsPlan[K, I, ID]{key: key.(K)}

	var record S
	drawn := 0
	submission := rapid.Custom(func(t *rapid.T) int {
		writer := rapid.IntRange(0, 1).Draw(t, "writer")
		joinsBatch := rapid.Bool().Draw(t, "joins a batch")
		isRepeated := rapid.IntRange(0, 4).Draw(t, "repeated") == 4
		if plan.broken != nil {
			return 0
		}

		inputs, err := k.generatorFor(plan.key, record, drawn)
		if err != nil {
			plan.broken = kit.Panicked(kit.ChecksReturn, "Kit.InputFor", err)
			return 0
		}
		input := inputs.Draw(t, "input")
		drawn++

		n, isNew := plan.add(input, k.subject.Fold.ID(input))
		if isNew {
			record = k.applied(record, input)
		}
		plan.submit(writer, n, joinsBatch)
		if isRepeated {
			plan.submit(1-writer, n, false)
		}
		return n
	})
	rapid.SliceOfN(submission, 1, 12).Draw(t, "inputs")

	plan.wholePuts = rapid.Bool().Draw(t, "whole puts")
	plan.deviations = rapid.SliceOfN(rapid.Custom(drawDeviation), 0, 12).Draw(t, "deviations")
	return plan
}

// generatorFor returns the generator of the n-th input. The error is a panic of InputFor.
func (k *Kit[R, E, K, I, ID, S, O]) generatorFor(key K, record S, n int) (inputs *rapid.Generator[I], err error) {
	defer failure.Recover(&err)

	if k.InputFor != nil {
		inputs = k.InputFor(key, record)
	}
	if inputs == nil {
		inputs = rapid.Just(k.input(key, n))
	}
	return inputs, nil
}

// applied returns the record after an input. It ignores a panic of the step and leaves the report to the history,
// in which the step gets records that the store has returned.
func (k *Kit[R, E, K, I, ID, S, O]) applied(record S, input I) (after S) {
	var ignored error
	defer failure.Recover(&ignored)

	after = record
	if next, _, changed := k.subject.Fold.Step(record, input); changed {
		after = next
	}
	return after
}

// add returns the index of an input. An input with a known ID stands for the first one with that ID.
func (p *contentsPlan[K, I, ID]) add(input I, id ID) (n int, isNew bool) {
	if n := slices.Index(p.ids, id); n >= 0 {
		return n, false
	}

	p.inputs = append(p.inputs, input)
	p.ids = append(p.ids, id)
	return len(p.inputs) - 1, true
}

// submit gives an input to a writer, as a part of its last call or as a new one.
func (p *contentsPlan[K, I, ID]) submit(writer, n int, joinsBatch bool) {
	calls := p.writers[writer]
	if !joinsBatch || len(calls) == 0 {
		calls = append(calls, nil)
	}

	calls[len(calls)-1] = append(calls[len(calls)-1], n)
	p.writers[writer] = calls
}

// chooser returns the function that chooses each step of the history. With the first option nothing goes wrong.
func (p *contentsPlan[K, I, ID]) chooser() func(options int) int {
	remaining, ordinary := p.deviations, 0

	return func(options int) int {
		if len(remaining) == 0 || ordinary < remaining[0].after {
			ordinary++
			return 0
		}

		option := remaining[0].option % options
		remaining, ordinary = remaining[1:], 0
		return option
	}
}
