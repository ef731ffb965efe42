package relay

import (
	"context"
	"errors"

	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/pipeline/fair"
)

// A delivery that has waited in the sweeper's queue needs more store calls than a prompt one: it rewrites the
// checkpoint first, and may have to read the log and its entries. So the sweeper starts it early, without a
// concurrency slot, and it takes a slot only for the handler. A view that is behind then delivers as fast as one that
// is not. See docs/adr/0109.

// maxReadAhead is the longest backlog that a delivery reads before it has a slot. A longer one would take
// much memory, and gains little because its entries share the read.
const maxReadAhead = 16

// errNoSlot ends a delivery that has started early, and has not got its slot in time.
var errNoSlot = errors.New("the delivery got no slot")

// awaitSlot blocks until the delivery has a concurrency slot, and may call its view. A delivery that has started
// early first reads its entries, which begin at the offset from.
func (d *delivery) awaitSlot(ctx context.Context, from int64) error {
	await := fair.AwaitSlotOf(ctx)
	if await == nil {
		return nil // The visit has started with a slot.
	}

	d.readAhead(ctx, from)
	if !await(ctx) {
		return errNoSlot
	}
	return nil
}

// readAhead loads the entries from an offset on into memory, if they are few and a commit has not handed them over.
func (d *delivery) readAhead(ctx context.Context, from int64) {
	wereHanded := len(d.log.lastRows) > 0 && d.log.lastRows[0].Pos <= from
	backlog := d.log.Len - from
	if wereHanded || backlog > maxReadAhead {
		return
	}

	var rows []envelope.Row
	for row, err := range d.Entries(ctx, d.key, from, d.log.Len) {
		if err != nil {
			return // The view reads again, and reports the error.
		}
		rows = append(rows, row)
	}
	if int64(len(rows)) == backlog {
		d.log.lastRows = rows
	}
}

// requeue has the sweeper visit key again, ahead of the other woken keys. It returns the error with which
// the current visit must end.
func (r *Relay) requeue(key string) error {
	r.Sweeper.Wake(key)
	return errMore
}
