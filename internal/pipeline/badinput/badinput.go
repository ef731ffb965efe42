// Package badinput makes the errors that tell failure.IsBadInput whether an input is at fault.
package badinput

// New returns a permanent error that blames the input.
func New(text string) error { return &inputError{text} }

type inputError struct{ text string }

func (e *inputError) Error() string   { return e.text }
func (e *inputError) Permanent() bool { return true }
func (e *inputError) BadInput() bool  { return true }

// Shared returns err for each of several inputs, of which an unknown one is at fault. It blames none of them.
func Shared(err error) error { return &sharedError{err} }

type sharedError struct{ error }

func (e *sharedError) Unwrap() error  { return e.error }
func (e *sharedError) BadInput() bool { return false }
