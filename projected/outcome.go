package projected

import "errors"

// Status says whether an input is committed and projected.
type Status int

const (
	// Unknown means that the store does not hold the input, has forgotten its ID, or could not be
	// read. No [Outcome] has it.
	Unknown Status = iota
	// Projected means that the input is committed, and the view is known to include it.
	Projected
	// Committed means that the input is committed, and the view is not known to include it.
	Committed
)

// String returns the status in lower case.
func (s Status) String() string {
	switch s {
	case Projected:
		return "projected"
	case Committed:
		return "committed"
	}
	return "unknown"
}

// ErrNoCause is the cause of a [Committed] input that the projection returned as pending with a nil
// error.
var ErrNoCause = errors.New("projected: listed as pending without a cause")

// ErrStillProjecting is the cause of a [Committed] input whose ferry did not wait for the view,
// because a deadline was near or the view is known to hang. The running projection or a sweeper
// finishes the view.
var ErrStillProjecting = errors.New("projected: the projection is still running")

// Outcome is what the caller gets for an input. With either status the input is durable.
//
// If the status is Committed, tell the client that its request is accepted and that the view may
// lag. Do not resubmit it: a sweeper, or the key's next batch, finishes the projection. A business
// rejection by Step is a Result like any other.
type Outcome[E error, O any] struct {
	_ struct{} // First, because at the end it would need memory.

	// Status is Projected or Committed.
	Status Status
	// Result is what Step returned for the input.
	Result O
	// Err says why the status is Committed. It is the error with which the projection returned this
	// input as pending, or the last failure of the projection as a whole. It is nil for Projected.
	// If several entries are pending with one error, its text has passed through [Redact], because it
	// may quote any of them. errors.As still finds the driver's error.
	Err error
}

// Cause returns the typed failure that Err is or wraps. It returns false if there is none, because
// the status is Projected or Err is a defect or the end of the context.
func (o Outcome[E, O]) Cause() (E, bool) {
	return errors.AsType[E](o.Err)
}
