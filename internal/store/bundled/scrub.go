package bundled

import "errors"

// ErrScrubPending is the cause with which the Scrub of an engine with [Traits.FinishesScrubs] fails, once it has stored
// that the scrub is still to be done.
var ErrScrubPending = errors.New("another connection is using the -wal file, so that file and the main file may still hold deleted data")
