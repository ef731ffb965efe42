package outbox

import (
	"cmp"
	"context"
	"fmt"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/pipeline/entryread"
)

// Lookup returns the row of the accepted input with this key and ID, and submits nothing. Use it to answer a client that has
// timed out. Unlike [Table].Find, it also sees a row that still waits in the key's record.
//
// found is false if no input with that ID has been committed so far, which includes one that was rejected. That answer is
// not final: an input that is queued or in flight can still be committed, even after its Submit has failed. So submit it
// again with the same ID, and never with a new one.
//
// found is also false if the ID has been forgotten, and such an input would be applied again. That happens when its row is
// removed. With a [Config].Window it happens when the row has been written and has left the window, even if the table still has it.
//
// Lookup reads the table, never the cache, and adds no retries to the table's own. On PostgreSQL with a synchronous standby,
// it returns a row only once the standby has it.
//
// An error says nothing about the input. For an empty key or ID it wraps backends.ErrInvalid.
func (o *Outbox[S, I, Row]) Lookup(ctx context.Context, key, id string) (row Row, found bool, err error) {
	row, found, err = o.lookup(ctx, key, id)
	if err != nil {
		var none Row
		return none, false, fmt.Errorf("outbox: lookup%s: %w", failure.Key(key, err), err)
	}
	return row, found, nil
}

// lookUp implements [Outbox.Lookup]. With an error, its other results mean nothing.
func lookUp[S, I, Row any](
	write *Pipeline[S, I, Row], table Table[Row], ctx context.Context, key, id string,
) (row Row, found bool, err error) {
	switch {
	case key == "":
		return row, false, emptyError("read", "key")
	case id == "":
		return row, false, emptyError("read", "ID")
	}

	var findErr error
	err = entryread.Confirmed(&write.Fold, table, ctx, key, id, func(_ context.Context, record Record[S, Row]) bool {
		row, found = record.find(id)
		findErr = record.findErr
		return found
	})
	return row, found, cmp.Or(err, findErr)
}
