// Package conflict has the value of backends.ErrConflict, for package ferry, which may not import backends.
package conflict

import "errors"

// Err is backends.ErrConflict. It is only a class: backends.Error, which wraps it, has the method Conflict.
var Err = errors.New("conflict: the record is not the one that was read")
