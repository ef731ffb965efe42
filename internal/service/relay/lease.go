package relay

import (
	"cmp"
	"errors"
	"time"

	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/stable/hint"
)

// LeaseTime is how long a delivery may rely on a checkpoint that it has read. Retention waits for
// longer before it forgets an ID that the checkpoint has passed: see docs/adr/0097.
const LeaseTime = 5 * time.Minute

// ErrExpired is the error for a letter that its destination lacks, if its [Lease] has expired. The next
// delivery reads the checkpoint again.
var ErrExpired = errors.New("the delivery has expired or the database has restarted, so the sender must be read again")

// Lease proves that a letter whose ID is absent is new, and was not applied and then forgotten. It begins
// before a read of the sender's checkpoint. Check it after the read of the destination, whose fence then
// protects the commit. Every process does so, because another may have a retention policy.
//
// Its witness proves that the sending entry has not been lost since that read. Pass it to the commit. If the
// database refutes it, the lease expires at once.
//
// The zero value never expires.
type Lease struct {
	began   time.Time
	witness *hint.Witness
}

// NewLease returns a lease that begins now.
func NewLease() Lease { return Lease{began: time.Now()} }

// Witness returns that of the read of the sender, or nil.
func (l Lease) Witness() *hint.Witness { return l.witness }

// Expired uses both clocks, because the monotonic one stops while a machine sleeps.
func (l Lease) Expired() bool {
	if l.witness.Refuted() {
		return true
	}
	return !l.began.IsZero() && max(time.Since(l.began), time.Since(l.began.Round(0))) > LeaseTime
}

// witnessOf returns the witness of a log that view delivers. One that was handed over has only the fence
// of its checkpoint.
func witnessOf(log envelope.Log, view string) *hint.Witness {
	return hint.NewWitness(uint64(cmp.Or(log.Fence, fenceOf(log, view))))
}

// leaseKey is the context key of the [Lease] that a [Relay] passes through its view to a [Courier].
type leaseKey struct{}
