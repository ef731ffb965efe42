// Package conflict has the values of backends.ErrConflict and the other classes of a store's error, for packages ferry
// and fold, which may not import backends.
package conflict

import "errors"

// Err is backends.ErrConflict. It is only a class: backends.Error, which wraps it, has the method Conflict.
var Err = errors.New("conflict: the record is not the one that was read")

// These are the classes of the same names in package backends.
var (
	ErrRefused = errors.New("refused")
	ErrUnknown = errors.New("outcome unknown")
)

// ClassOf returns the class that err matches. It is [ErrUnknown] if err matches that among others, or
// matches none.
func ClassOf(err error) error {
	switch {
	case errors.Is(err, ErrUnknown):
		return ErrUnknown
	case errors.Is(err, Err):
		return Err
	case errors.Is(err, ErrRefused):
		return ErrRefused
	}
	return ErrUnknown
}
