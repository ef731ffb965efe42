package relay

import (
	"context"
	"slices"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/base/operator"
	"github.com/goferry/goferry/internal/service/envelope"
)

// The owner of a key delivers it until the view has caught up. If other processes write the key faster than the
// handler returns, that never happens. A closing owner would deliver until Close cancels a call, whose entries the next
// owner would repeat after waiting for takeoverAfter.
//
// So a closing owner offers such a key between two deliveries, by writing [operator.Offered] to its checkpoint. A process
// that sees this takes the key at once. If none does, the owner continues, because the writers may lack the view, or
// may have stopped and rely on it. See internal/service/DESIGN.md#ownership.

const (
	// offerAfter is how long a closing process simply tries to catch up, which is usually quicker than an offer.
	offerAfter = 250 * time.Millisecond
	// offerTime is how long it waits for another process to take a key.
	offerTime = time.Second
)

// mayOffer reports whether a delivery that begins now may end with an offer. c is the key's claim. A key is offered
// only once.
func (r *Relay) mayOffer(c claim) bool {
	since := r.closingSince.Load()
	if since == nil || time.Since(*since) < offerAfter {
		return false
	}

	// Destinations ignore a repeated letter, and a writer whose letters wait delivers them by a detour.
	hasCourier := envelope.Sends(r.view.Name) || r.view.Name == envelope.TimersView
	return !hasCourier && c.offeredAt.IsZero()
}

// offerIfBusy offers the key if another process has written it during the delivery, which has ended. A backlog whose
// writer has stopped is not offered, because the wait would only take time from Close.
func (d *delivery) offerIfBusy(ctx context.Context) (offered bool) {
	d.lock <- struct{}{}
	defer func() { <-d.lock }()

	wasRead := d.log.Fence != 0 // A log from memory ends with this process's last entry, and not with the key's.
	if !wasRead || !d.mark.Behind || d.mark.Stall != "" {
		return false
	}
	now, err := envelope.ReadMarks(ctx, d.Store, d.key)
	if err != nil || now.Len <= d.log.Len {
		return false
	}

	d.relay.updateClaim(d.key, func(c *claim) {
		offered = c.hasDoneItsPart(d.mark)
		if offered {
			c.offeredAt = time.Now()
			c.drain = adoptedIdle // Relay.Busy then visits the key, to see whether it has been taken.
		}
	})
	if offered {
		// After an error the next visit finds no offer, and delivers as usual.
		_ = d.writeCheckpointLocked(ctx, backends.Move{Shown: d.mark.Shown, Stall: operator.Offered, Age: backends.KeepAge})
	}
	return offered
}

// hasDoneItsPart reports whether mark has passed the entries that this process has committed or found pending.
func (c *claim) hasDoneItsPart(mark backends.Mark) bool {
	return mark.Shown >= max(c.committedEnd, c.backlogEnd)
}

// mayTakeOffer is [Relay.mayDeliver] for a checkpoint with an offer.
func (r *Relay) mayTakeOffer(mark backends.Mark, c claim) bool {
	if c.owner == ownerSelf {
		return time.Since(c.offeredAt) >= offerTime || !c.hasDoneItsPart(mark)
	}

	// A closing process must not begin a delivery for which Close does not wait.
	return r.closingSince.Load() == nil || c.delaysClose()
}

// withoutOffer returns log as the view should see it, which would take an offer for a failure and shrink its pages.
func withoutOffer(log envelope.Log) envelope.Log {
	for i, mark := range log.Marks {
		if operator.IsOffer(mark.Stall) {
			log.Marks = slices.Clone(log.Marks)
			log.Marks[i].Stall = ""
		}
	}
	return log
}
