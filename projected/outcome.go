package projected

import "errors"

// Status says how far an input has come: into the record, or also into the view.
type Status int

const (
	// Unknown means that the store does not have the input, has forgotten its ID, or could not be read.
	// [Provided.Await] can return it, but no [Outcome] has it. It is not the "unknown outcome" of an
	// error from a ferry or a fold, which means that a write may have succeeded.
	Unknown Status = iota

	// Projected means that the input's batch is committed, and that the view includes whatever the input
	// has changed.
	Projected

	// Committed means that the input's batch is committed, and that the view may still lack what the input
	// has changed.
	//
	// Neither Projected nor Committed means that the step has accepted the input. In an [Outcome], a
	// rejected input has one of these statuses too, so look at Result first.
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

// ErrNoCause is the Err of a [Committed] outcome if your Project function has reported the input's row
// as missing, but has given nil as the reason.
var ErrNoCause = errors.New("projected: listed as pending without a cause")

// ErrStillProjecting is the Err of a [Committed] outcome if a ferry has answered without waiting for
// the view, because a deadline was near or the view is known to hang. You need not do anything: the
// running projection or a sweeper finishes the view.
var ErrStillProjecting = errors.New("projected: the projection is still running")

// Outcome is what a caller gets for an input whose batch was committed.
//
// Look at Result to see what the step has decided. Status says only whether the view is up to date. A
// withdrawal that the step has rejected is not stored, but its status is still [Projected] or
// [Committed].
//
// If the step has accepted the input and the status is Committed, tell your client that the write has
// succeeded, and that the view may lag. You need not submit the input again, because a sweeper or the
// key's next batch finishes the projection.
type Outcome[E error, O any] struct {
	_ struct{} // First, because at the end it would need memory.

	// Status is Projected or Committed.
	Status Status

	// Result is what the step has returned for the input.
	Result O

	// Err says why the status is Committed, and is nil for Projected. It is the error of this input's
	// row, or else the last error of the whole projection.
	//
	// If several rows have failed with the same error, the text of Err is passed through [Redact],
	// because it could quote another caller's row. errors.As still finds the driver's error.
	Err error
}

// Cause returns the error of type E that o.Err is or wraps. It returns false if there is none: the
// status is Projected, or Err has another type, as a panic or the end of the context may have.
func (o Outcome[E, O]) Cause() (E, bool) {
	return errors.AsType[E](o.Err)
}
