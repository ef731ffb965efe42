package callctx

import (
	"context"
	"reflect"
)

// Submitted says how the inputs of a ferry's batch were submitted. The zero value stands for a call without a ferry.
type Submitted struct {
	Inputs  int
	Singles int // So many came from Submit, whose callers cannot tell which of them was first.
	InOrder int // So many came from SubmitInOrder.

	// InputType is that of the ferry's inputs. It is nil if a wrapper of goferry's own converts them one by one.
	InputType reflect.Type

	// Mixed is nil unless some inputs came from SubmitInOrder, and others did not.
	Mixed *Mixed
}

// Mixed tells the inputs of SubmitInOrder from the others of their batch.
type Mixed struct {
	InOrder []bool // By input.
	Inputs  any    // A copy of the batch's slice, which a wrapper may filter or sort in place.
}

// Order is what the callers of a fold's inputs were promised.
type Order struct {
	// Matters says that a caller relies on the place of its inputs.
	Matters bool

	// Unclear says that a wrapper has changed a batch in which only some inputs came from SubmitInOrder. They cannot be told
	// from the others any more, so InOrder is true for all.
	Unclear bool

	all     bool
	byInput []bool
}

// InOrder reports whether the input at index i came from SubmitInOrder.
func (o Order) InOrder(i int) bool { return o.all || o.byInput != nil && o.byInput[i] }

// OrderOf returns the order of a call's inputs. A wrapper between the ferry and the call may have changed them.
func OrderOf[I any](ctx context.Context, inputs []I) Order {
	var submitted Submitted
	if callProgress, ok := CallProgressOf(ctx); ok {
		submitted = callProgress.Submitted()
	}

	switch {
	case submitted.InOrder == 0:
		return Order{Matters: len(inputs) > 1 && !submitted.areSingles(len(inputs), reflect.TypeFor[I]())}
	case submitted.Mixed == nil:
		return Order{Matters: true, all: true}
	case submitted.InputType == nil && submitted.Inputs == len(inputs), reflect.DeepEqual(submitted.Mixed.Inputs, inputs):
		return Order{Matters: true, byInput: submitted.Mixed.InOrder}
	}
	return Order{Matters: true, Unclear: true, all: true}
}

// areSingles reports whether so many inputs of this type each stand for one call of Submit. That allows for a wrapper that
// converts each input or drops some, but not for one that turns an input into several.
func (s Submitted) areSingles(inputs int, inputType reflect.Type) bool {
	if s.Singles != s.Inputs {
		return false
	}
	return inputs == s.Inputs || inputs < s.Inputs && inputType == s.InputType
}
