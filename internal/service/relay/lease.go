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

// ErrExpired is the error for a letter whose [Lease] has expired, and whose ID its destination does not have. The
// next delivery reads the sender's checkpoint again.
var ErrExpired = errors.New("the delivery has expired or the database has restarted, so the sender must be read again")

// Lease proves that a letter whose ID its destination lacks is new, and was not applied and then forgotten by
// retention. The lease begins before a read of the sender's checkpoint. Check it after the read of the destination,
// whose fence then protects the commit. Every process does so, because another may have a retention policy.
//
// The lease's witness proves that no failover has lost the sending entry since the sender was read. Pass the witness
// to the commit. If the database refutes it, the lease expires at once.
//
// The zero value never expires.
type Lease struct {
	began   time.Time
	witness *hint.Witness
}

// NewLease returns a lease that begins now.
func NewLease() Lease { return Lease{began: time.Now()} }

// Witness returns the witness from the read of the sender, or nil if the lease has none.
func (l Lease) Witness() *hint.Witness { return l.witness }

// Expired reports whether the lease is older than [LeaseTime], or the database has refuted its witness.
func (l Lease) Expired() bool {
	if l.witness.Refuted() {
		return true
	}
	if l.began.IsZero() {
		return false
	}

	// The monotonic clock stops while a machine sleeps, so the wall clock counts too.
	monotonicAge := time.Since(l.began)
	wallAge := time.Since(l.began.Round(0))
	return max(monotonicAge, wallAge) > LeaseTime
}

// witnessOf returns the witness for the letters that view sends from log, which is the log's fence. A log that was
// recalled from memory lacks that fence, so the fence of its checkpoint serves instead.
func witnessOf(log envelope.Log, view string) *hint.Witness {
	return hint.NewWitness(uint64(cmp.Or(log.Fence, fenceOf(log, view))))
}

// leaseKey is the context key of the [Lease] that a [Relay] passes through its view to a [Courier].
type leaseKey struct{}
