package relay

import (
	"context"
	"time"
)

const (
	// maxAdopted bounds the pending keys that a closing process examines.
	maxAdopted = 1024
	// adoptedPoll is how often it visits one whose delivery is postponed.
	adoptedPoll = 200 * time.Millisecond
)

// Adopt makes [Relay.Busy] include the keys that are pending now, until another process is seen to
// deliver them. Without it, a short-lived program would never finish what a crash has left.
func (r *Relay) Adopt(ctx context.Context) {
	n := 0
	for key, err := range r.view.PendingKeys(r.store, ctx) {
		if n++; err != nil || n > maxAdopted {
			return
		}
		r.mu.Lock()
		if r.keys[key] == nil {
			r.keys[key] = &claim{since: time.Now()} // The first visit fills it in.
		}
		r.keys[key].adopted = true
		r.mu.Unlock()
	}
}

// Busy reports whether this process has deliveries left that are not failing. It wakes the adopted
// keys among them that would otherwise wait for the next listing, so call it repeatedly.
func (r *Relay) Busy() (busy bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for key, c := range r.keys {
		switch {
		case c.failed:
		case c.mine || c.adopted && (!c.taken || time.Since(c.since) >= takeover):
			if busy = true; c.adopted && !c.resumed && time.Since(c.nudged) >= adoptedPoll {
				c.nudged, c.urgent, c.resumed = time.Now(), true, true
				r.Sweeper.Wake(key)
			}
		}
	}
	return busy
}
