package relay

import (
	"context"
	"errors"

	"github.com/goferry/goferry/internal/base/fair"
	"github.com/goferry/goferry/internal/service/envelope"
)

// A delivery that has waited in the sweeper's queue needs more store calls than a prompt one: it rewrites the
// checkpoint first, and may have to read the log and its entries. If it held a concurrency slot during those calls, a
// view would slow down just when it is behind. So the sweeper starts such a delivery early, without a slot, and the
// delivery takes a slot only for the handler. See internal/service/DESIGN.md#deliveries-under-overload.

// maxReadAhead is the most undelivered entries that a delivery reads before it has a concurrency slot. Reading more
// ahead would take much memory. It would also gain little, because the cost of one read is then spread over many
// entries.
const maxReadAhead = 16

// errNoSlot ends a delivery that has waited too long for its concurrency slot, or at a [limiter].
var errNoSlot = errors.New("the delivery got no slot")

// awaitSlot blocks until the delivery has a concurrency slot, and may call its view. A delivery that has started
// early first reads its entries, which begin at the offset from.
func (d *delivery) awaitSlot(ctx context.Context, from int64) error {
	await := fair.VisitOf(ctx).AwaitSlot
	if await == nil {
		return nil // The visit has started with a slot.
	}

	d.readAhead(ctx, from)
	if !await(ctx) {
		return errNoSlot
	}
	return nil
}

// readAhead loads the entries from an offset on into memory, if they are few and not cached by their commit.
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
