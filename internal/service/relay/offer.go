package relay

import (
	"context"
	"slices"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/pipeline/operator"
)

// The owner of a key delivers it until the view has caught up. If other processes write the key faster than the
// handler returns, that never happens. A closing owner would deliver until Close cancels a call, whose entries the next
// owner would repeat after waiting for takeoverAfter.
//
// So a closing owner offers such a key between two deliveries, by writing [operator.Offered] to its checkpoint. A process
// that sees this takes the key at once. If none does, the owner continues, because the writers may lack the view, or
// may have stopped and rely on it. See docs/adr/0066.

const (
	// offerAfter is how long a closing process simply tries to catch up, which is usually quicker than an offer.
	offerAfter = 500 * time.Millisecond
	// offerTime is how long it waits for another process to take a key.
	offerTime = time.Second
)

// beginOffer reports whether key should be offered at the checkpoint mark, and if so notes that in its claim. A key is
// offered only once.
func (r *Relay) beginOffer(key string, mark backends.Mark) (begun bool) {
	// Destinations ignore a repeated letter, and a writer whose letters wait delivers them by a detour.
	hasCourier := envelope.Sends(r.view.Name) || r.view.Name == envelope.TimersView
	if hasCourier || !mark.Behind || mark.Stall != "" {
		return false
	}

	r.updateClaim(key, func(c *claim) {
		isDue := !r.closingSince.IsZero() && time.Since(r.closingSince) >= offerAfter
		begun = isDue && c.offeredAt.IsZero() && c.hasDoneItsPart(mark)
		if begun {
			c.offeredAt = time.Now()
			c.drain = adoptedIdle // Relay.Busy then visits the key, to see whether it has been taken.
		}
	})
	return begun
}

// hasDoneItsPart reports whether mark has passed the entries that this process has committed or found pending.
func (c *claim) hasDoneItsPart(mark backends.Mark) bool {
	return mark.Shown >= max(c.committedEnd, c.backlogEnd)
}

// offer writes the offer to the checkpoint. After an error the next visit finds no offer, and delivers as usual.
func (d *delivery) offer(ctx context.Context) {
	d.lock <- struct{}{}
	defer func() { <-d.lock }()

	_ = d.writeCheckpointLocked(ctx, backends.Move{Shown: d.mark.Shown, Stall: operator.Offered, Age: backends.KeepAge})
}

// mayTakeOffer is [Relay.mayDeliver] for a checkpoint with an offer.
func (r *Relay) mayTakeOffer(mark backends.Mark, c claim) bool {
	if c.owner == ownerSelf {
		return time.Since(c.offeredAt) >= offerTime || !c.hasDoneItsPart(mark)
	}

	r.mu.Lock()
	defer r.mu.Unlock()

	// A closing process must not begin a delivery for which Close does not wait.
	return r.closingSince.IsZero() || c.delaysClose()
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
