// Package badinput makes the errors that tell failure.IsBadInput whether an input is at fault.
package badinput

// New returns a permanent error that blames the input.
func New(text string) error { return &inputError{text} }

type inputError struct{ text string }

func (e *inputError) Error() string   { return e.text }
func (e *inputError) Permanent() bool { return true }
func (e *inputError) BadInput() bool  { return true }

// Shared returns err for an input that may be good, because others of its batch, or earlier ones, have a share in the
// failure. It blames none of them.
func Shared(err error) error { return &sharedError{err} }

type sharedError struct{ error }

func (e *sharedError) Unwrap() error  { return e.error }
func (e *sharedError) BadInput() bool { return false }

// RecordIsFull reports whether what a key had stored may be the reason why a store has found a write too large. Both sizes
// are in bytes, and stored is zero for a new key.
//
// A store does not say what its limit is. So an input is at fault only if the record was negligible without it.
func RecordIsFull(stored, refused int) bool {
	const (
		negligibleBytes = 128 // a version and a few counters
		negligiblePart  = 16
	)
	return stored > max(negligibleBytes, refused/negligiblePart)
}
