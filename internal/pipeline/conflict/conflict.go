// Package conflict has the value of backends.ErrConflict, for package ferry, which may not import backends.
package conflict

import "errors"

// Err is backends.ErrConflict. It has no method Conflict, which would change how released programs retry and back off.
var Err = errors.New("conflict: the record is not the one that was read")
