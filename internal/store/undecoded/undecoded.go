// Package undecoded passes the checkpoints of a log whose state cannot be decoded from a store to a
// sweeper, which records the stall. They travel in the error because the caller's own store type lies
// between the two.
package undecoded

import "github.com/goferry/goferry/backends"

// Stall is the stored cause. Discard compares it, so it must not change between releases.
const Stall = "the state of the log cannot be decoded"

// StateError is a codec's error for the state of a log, with the length and the checkpoints from the same read.
type StateError struct {
	Err   error
	Len   int64
	Marks []backends.Mark
}

func (e *StateError) Error() string { return e.Err.Error() }

func (e *StateError) Unwrap() error { return e.Err }
