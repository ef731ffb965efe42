package outbox

import (
	"context"
	"errors"
	"reflect"

	"github.com/goferry/goferry/internal/base/callctx"
)

// This file keeps the keys of a table that is older than its outbox from starting at zero.

// errNoStart is transient, because the inputs are sound, and a build with [StartFrom] will take them.
var errNoStart = errors.New("the table had rows before this outbox, and states are not computed from rows: " +
	"load them with outbox.StartFrom, and keep that in the program")

// needsStart reports whether the zero state may be wrong for a key of table that has no state.
func needsStart[S, Row any](table Table[Row]) bool {
	return capabilitiesOf(table).adopted && reflect.TypeFor[S]().Size() > 0
}

// checkStart refuses a record that has been read, if its zero state may be wrong and the reader is going to use it.
func checkStart[S, Row any](table Table[Row], ctx context.Context, key string, record Record[S, Row]) error {
	if !record.hasState() && needsStart[S](table) && !callctx.StoredOnly[Record[S, Row]](ctx, key) {
		return errNoStart
	}
	return nil
}
