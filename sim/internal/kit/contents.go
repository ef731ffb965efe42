package kit

import (
	"context"
	"errors"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/base/stack"
)

// The laws of contents. The user's Invariant says that one of them is broken, and the last write says which.
var (
	Marked = Law{"a commit that changes what the view should show leaves the record pending",
		"Set the marker in the step, for every kind of input that affects the view, also for one that removes or replaces something. Never clear it in the step, because an earlier input may still wait. If the view is right, look at the step, the codec and Kit.Invariant."}
	Contents = Law{"a projection leaves the view with the contents of its record",
		"Make the view from the record alone. One projection may cover several inputs, may follow one that was interrupted, and must also remove and replace. A put may get several rows. If the view is right, look at the step, the codec and Kit.Invariant."}
	Finished = Law{"a finished view stays as it is",
		"A write for an older record has changed the view. Make each write of the view conditional: on the fence of the record, on a version in the view, or on the absence of a row that is never deleted."}
	Committed = Law{"the invariant holds after every commit",
		"Look at what the step has made of the last input, and at what Write has stored of it. The inputs of different callers can commit in any order."}
)

// The laws of the user's functions, for inputs of every kind.
var (
	TakesAll = Law{"the store takes whatever the step accepts",
		"Reads, commits and projections must work for every record that the step can make, also for one from which everything was removed. If the store cannot hold an input, let the step reject it. If it cannot look up an ID, do not draw that ID in Kit.InputFor."}
	Settles = Law{"a sweep leaves nothing pending",
		"The projection must clear the marker of every record that the step can make, also if it has nothing to write."}
	NoPanic = Law{"the pipeline does not panic",
		"The step must reject an input that it, or the projection, cannot take. Either may get a record from which everything was removed, and the inputs of different callers can commit in any order."}
	ChecksReturn = Law{"Invariant and InputFor do not panic",
		"Both must take every record that the step can make, also one from which everything was removed. InputFor first gets the zero record. It may return nil if it has nothing to draw from."}
)

// checkContents reads the record of key after a write, and calls the invariant unless the record is pending. wasPending
// says whether it was before the write. The key must have a record.
func (s *Store) checkContents(ctx context.Context, key any, write Kind, wasPending bool) (record any, pending bool, v *Violation) {
	ctx = context.WithoutCancel(ctx)

	record, pending, err := s.readPending(ctx, key)
	switch {
	case isPanic(err):
		return nil, false, Panicked(NoPanic, "reading the record after the last "+string(write), err)
	case err != nil:
		return nil, false, broke(TakesAll, "the record could not be read after the last %s: %v", write, err)
	case pending:
		return record, pending, nil
	}

	err = run(ctx, Op{Run: func(ctx context.Context) error { return s.Invariant(ctx, key, record) }})
	switch {
	case isPanic(err):
		v = Panicked(ChecksReturn, "Kit.Invariant", err)
	case err != nil:
		law, remark := s.blame(write, wasPending)
		v = broke(law, "Kit.Invariant fails after the last %s%s: %v", write, remark, err)
	}
	return record, false, v
}

// readPending reads a record as a sweeper does. It returns a panic as an error.
func (s *Store) readPending(ctx context.Context, key any) (record any, pending bool, err error) {
	defer failure.Recover(&err)

	record, err = s.ReadFor(ctx, key, nil)
	return record, err == nil && s.Pending(record), err
}

// blame returns the law that is broken if the invariant fails after a write, and a clause about that write.
func (s *Store) blame(write Kind, wasPending bool) (law Law, remark string) {
	switch {
	case s.Viewless:
		return Committed, ""
	case write == Commit && wasPending:
		return Marked, ", which has cleared the marker"
	case write == Commit:
		return Marked, ", which has left the marker clear"
	case wasPending:
		return Contents, ", which has finished a projection"
	}
	return Finished, ", and held before it"
}

func isPanic(err error) bool {
	_, ok := errors.AsType[*failure.PanicError](err)
	return ok
}

// Panicked returns the violation for the panic behind err, with its place. where names what has panicked.
func Panicked(law Law, where string, err error) *Violation {
	panicked, _ := errors.AsType[*failure.PanicError](err)
	return broke(law, "%s panicked with \"%v\" at %s", where, panicked.Value, stack.PlaceOfPanic(err))
}
