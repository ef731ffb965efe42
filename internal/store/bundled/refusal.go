package bundled

import "errors"

// ErrNotTheRows matches a refusal that a commit without rows would get too, as when both go to the same object. An outbox
// then does not fall back on two writes.
var ErrNotTheRows = errors.New("the rows are not the cause")
