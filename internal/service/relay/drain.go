package relay

import (
	"context"
	"time"
)

const (
	// maxAdopted limits the pending keys that [Relay.Adopt] makes a closing service wait for.
	maxAdopted = 1024
	// adoptedPollInterval is how often a closing process visits an adopted key whose delivery is postponed.
	adoptedPollInterval = 200 * time.Millisecond
)

// drainState says what a closing service does about a pending key. [Relay.Adopt] takes a claim from notAdopted to
// adoptedIdle. It then alternates between adoptedIdle and adoptedWoken.
type drainState uint8

const (
	// notAdopted means that Close waits for the key only if this process owns it, and never wakes it.
	notAdopted drainState = iota
	// adoptedIdle means that Close waits until the key is delivered, fails, or is seen to have another owner.
	// The key would wait for the sweeper's next scan, so [Relay.Busy] wakes it.
	adoptedIdle
	// adoptedWoken means that Close has woken the adopted key, and that no visit has postponed the key since. Close still
	// waits for the key, but must not wake it again. A visit after such a wake sends a key with a long backlog back to
	// the sweeper's queue, so repeated wakes would keep it from being delivered.
	adoptedWoken
)

// Adopt makes [Relay.Busy] include each key that is pending now, until another process is seen to deliver that key. A
// closing service calls Adopt, because otherwise a short-lived program would never finish the deliveries that a crash
// has left.
func (r *Relay) Adopt(ctx context.Context) {
	r.closingSince.Store(new(time.Now()))

	listed := 0
	for key, err := range r.view.PendingKeys(r.store, ctx) {
		listed++
		if err != nil || listed > maxAdopted {
			return
		}

		r.mu.Lock()
		c := r.claimOfLocked(key, 0, 0) // The first visit fills in the fence and the backlog of a new claim.
		if c.drain == notAdopted {
			c.drain = adoptedIdle
		}
		r.mu.Unlock()
	}
}

// Busy reports whether this process has deliveries left that are not failing. It also wakes those keys from
// [Relay.Adopt] that would otherwise wait for the sweeper's next scan, so call it repeatedly.
func (r *Relay) Busy() (busy bool) {
	r.mu.Lock()
	defer r.mu.Unlock()

	for key, c := range r.claims {
		if !c.delaysClose() {
			continue
		}
		busy = true

		if c.drain == adoptedIdle && time.Since(c.expeditedAt) >= adoptedPollInterval {
			c.drain = adoptedWoken
			c.expedite()
			r.Sweeper.Wake(key)
		}
	}
	return busy
}

// delaysClose reports whether a closing service waits for the key.
func (c *claim) delaysClose() bool {
	switch {
	case c.failed:
		return false
	case c.owner == ownerSelf:
		return true
	case c.drain == notAdopted:
		return false
	default:
		return c.owner == ownerUnknown || c.abandoned()
	}
}

// allowDrainWake notes that a visit has ended without asking for another, so that [Relay.Busy] may wake an adopted
// key again.
func (c *claim) allowDrainWake() {
	if c.drain == adoptedWoken {
		c.drain = adoptedIdle
	}
}
