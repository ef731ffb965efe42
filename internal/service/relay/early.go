package relay

import (
	"context"
	"errors"

	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/pipeline/fair"
)

// A late delivery needs more store calls than a prompt one: it writes the checkpoint first, and may have to
// read the log and its entries. The sweeper starts it without a slot, and it takes one only for the handler.
// So a view that is behind delivers as fast as one that is not. See docs/adr/0109.

// maxReadAhead is the longest backlog that a delivery reads before it has a slot. A longer one would take
// much memory, and gains little because its entries share the read.
const maxReadAhead = 16

// errNoSlot ends a delivery that has started early, and has not got its slot in time.
var errNoSlot = errors.New("the delivery got no slot")

// awaitSlot blocks until the delivery may call its view.
func (d *delivery) awaitSlot(ctx context.Context, from int64) error {
	await := fair.AwaitSlotOf(ctx)
	if await == nil {
		return nil
	}

	d.readAhead(ctx, from)
	if !await(ctx) {
		return errNoSlot
	}
	return nil
}

// readAhead reads the entries from an offset on, if they are few and were not handed over.
func (d *delivery) readAhead(ctx context.Context, from int64) {
	wereHanded := len(d.read.handed) > 0 && d.read.handed[0].Pos <= from
	backlog := d.read.Len - from
	if wereHanded || backlog > maxReadAhead {
		return
	}

	var rows []envelope.Row
	for row, err := range d.Entries(ctx, d.key, from, d.read.Len) {
		if err != nil {
			return // The view reads again, and reports the error.
		}
		rows = append(rows, row)
	}
	if int64(len(rows)) == backlog {
		d.read.handed = rows
	}
}

// requeue has the sweeper visit key again, ahead of the other woken keys. It returns the error for that.
func (r *Relay) requeue(key string) error {
	r.Sweeper.Wake(key)
	return errMore
}
