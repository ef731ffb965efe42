package callctx

import (
	"context"
	"reflect"
)

// This file tells a fold what the callers of its inputs were promised. A wrapper between the ferry and the fold may have
// filtered, sorted or converted them: see projected/DESIGN.md#wrappers.

// Submitted says how the inputs of a ferry's batch were submitted. The zero value stands for a call without a ferry.
type Submitted struct {
	Inputs  int
	Singles int // So many were alone in their call, and their callers cannot tell which of them was first.
	InOrder int // So many came from SubmitInOrder.

	// Mixed is nil unless some inputs came from SubmitInOrder, and others did not.
	Mixed *Mixed

	// Boxed says that a wrapper of goferry's own converts the inputs, and keeps their places.
	Boxed bool

	// Projecting says that a view is running, which may be the one that calls the fold.
	Projecting bool

	// SplitCause is the error of the batch that this one is a part of, or nil.
	SplitCause error
}

// Mixed tells the inputs of SubmitInOrder from the others of their batch.
type Mixed struct {
	InOrder []bool // By input.
	Inputs  any    // A copy of the batch's slice, which a wrapper may change in place.
}

// Order is what the callers of a fold's inputs were promised.
type Order struct {
	// Matters says that a caller may rely on the place of its inputs.
	Matters bool

	// FromSingles says that this is in doubt, because a wrapper has made the inputs from those of single callers.
	FromSingles bool

	// Unclear says that a wrapper has converted a batch in which only some inputs came from SubmitInOrder. They cannot be
	// told from the others any more, so InOrder is true for all.
	Unclear bool

	all     bool
	byInput []bool
}

// InOrder reports whether the input at index i came from SubmitInOrder.
func (o Order) InOrder(i int) bool { return o.all || o.byInput != nil && o.byInput[i] }

// OrderOf returns the order of a call's inputs.
func OrderOf[I any](ctx context.Context, inputs []I) Order {
	var submitted Submitted
	if callProgress, ok := CallProgressOf(ctx); ok {
		submitted = callProgress.Submitted()
	}

	switch {
	case submitted.InOrder == 0:
		return submitted.unchained(len(inputs))
	case submitted.Mixed == nil:
		return Order{Matters: true, all: true}
	case submitted.Boxed && submitted.Inputs == len(inputs) && !submitted.Projecting:
		return Order{Matters: true, byInput: submitted.Mixed.InOrder}
	}

	places, found := placesIn(submitted.Mixed.Inputs, inputs)
	if !found {
		return Order{Matters: true, Unclear: true, all: true}
	}

	inOrder := make([]bool, len(inputs))
	for i, place := range places {
		inOrder[i] = submitted.Mixed.InOrder[place]
	}
	return Order{Matters: true, byInput: inOrder}
}

// unchained returns the order of so many inputs, if none came from SubmitInOrder.
func (s Submitted) unchained(inputs int) Order {
	switch {
	case inputs == 1:
		return Order{}
	case s.Singles < s.Inputs || inputs > s.Inputs:
		return Order{Matters: true}
	case inputs < s.Inputs || s.Projecting:
		return Order{Matters: true, FromSingles: true}
	}
	return Order{}
}

// WereSubmitted reports whether each of inputs is one that a caller of the ferry has submitted. It may be slow.
func WereSubmitted[I any](ctx context.Context, inputs []I) bool {
	callProgress, ok := CallProgressOf(ctx)
	if !ok {
		return false
	}

	_, found := placesIn(callProgress.SubmittedInputs(), inputs)
	return found
}

// placesIn finds each of inputs in the slice batch. That takes one pass if they have kept their order.
func placesIn[I any](batch any, inputs []I) (places []int, found bool) {
	submitted, _ := batch.([]I)
	taken := make([]bool, len(submitted))
	next := 0

	find := func(input *I) bool {
		for n := range submitted {
			place := (next + n) % len(submitted)
			if !taken[place] && reflect.DeepEqual(&submitted[place], input) {
				places, taken[place], next = append(places, place), true, place+1
				return true
			}
		}
		return false
	}

	for i := range inputs {
		if !find(&inputs[i]) {
			return nil, false
		}
	}
	return places, true
}
