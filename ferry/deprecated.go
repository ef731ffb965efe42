package ferry

import "github.com/goferry/goferry/failure"

// PanicError is a recovered panic of a user's function.
//
// Deprecated: Use [failure.PanicError].
type PanicError = failure.PanicError
