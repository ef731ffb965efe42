// Package spare lets bulk work use only the spare capacity of a ferry. It adds no name to the API of package ferry.
package spare

import (
	"context"
	"errors"
)

// ErrNone is the error of an input that the function of [Submitter] has not queued.
var ErrNone = errors.New("the queue has no spare capacity")

// SubmitFunc has the signature of a ferry's SubmitAll.
type SubmitFunc[I, O any] = func(ctx context.Context, inputs []I) ([]O, []error)

// Slot is embedded in a Ferry.
type Slot[I, O any] struct{ submit SubmitFunc[I, O] }

// SlotOf returns the slot of the ferry that has this function.
func SlotOf[I, O any](submit SubmitFunc[I, O]) Slot[I, O] { return Slot[I, O]{submit} }

func (s *Slot[I, O]) spareSubmitter() SubmitFunc[I, O] { return s.submit }

// Holder is a pointer to a Ferry.
type Holder[I, O any] interface {
	spareSubmitter() SubmitFunc[I, O]
}

// Submitter returns a SubmitAll of ferry that uses only the first half of each queue limit, and leaves the rest to other
// callers. The first input that does not fit fails with [ErrNone], and so do all later ones. That does not count as overload.
func Submitter[I, O any](ferry Holder[I, O]) SubmitFunc[I, O] { return ferry.spareSubmitter() }
