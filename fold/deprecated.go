package fold

import (
	"runtime/debug"

	"github.com/goferry/goferry/failure"
)

// PanicError is a recovered panic of a user's function.
//
// Deprecated: Use [failure.PanicError].
type PanicError = failure.PanicError

// Recover turns a panic into a [*failure.PanicError] in *err. It must be deferred directly.
//
// Deprecated: Use [failure.Recover].
func Recover(err *error) {
	// This cannot call failure.Recover: recover works only in the deferred function itself.
	if v := recover(); v != nil {
		*err = &failure.PanicError{Value: v, Stack: debug.Stack()}
	}
}
