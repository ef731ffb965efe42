package relay

import (
	"errors"
	"time"
)

// LeaseTime is how long a delivery may rely on a checkpoint that it has read. Retention waits for
// longer before it forgets an ID that the checkpoint has passed: see docs/adr/0097.
const LeaseTime = 5 * time.Minute

// ErrExpired is the error for a letter that its destination lacks, if its [Lease] has expired. The next
// delivery reads the checkpoint again.
var ErrExpired = errors.New("the delivery has expired, and may have been completed by another process")

// Lease proves that a letter whose ID is absent is new, and was not applied and then forgotten. It begins
// before a read of the sender's checkpoint. Check it after the read of the destination, whose fence then
// protects the commit. Every process does so, because another may have a retention policy.
//
// The zero value never expires.
type Lease struct{ began time.Time }

// NewLease returns a lease that begins now.
func NewLease() Lease { return Lease{time.Now()} }

// Expired uses both clocks, because the monotonic one stops while a machine sleeps.
func (l Lease) Expired() bool {
	return !l.began.IsZero() && max(time.Since(l.began), time.Since(l.began.Round(0))) > LeaseTime
}

// leaseKey is the context key of the [Lease] that a [Relay] passes through its view to a [Courier].
type leaseKey struct{}
