package relay

import (
	"cmp"
	"errors"
	"time"

	"github.com/goferry/goferry/internal/base/hint"
	"github.com/goferry/goferry/internal/service/envelope"
)

// LeaseTime is how long a delivery may rely on a checkpoint that it has read. Retention waits for
// longer before it forgets an ID that the checkpoint has passed: see internal/service/DESIGN.md#horizon.
const LeaseTime = 5 * time.Minute

// ErrExpired is the error for a letter whose [Lease] has expired, and whose ID its destination does not have. The
// next delivery reads the sender's checkpoint again.
var ErrExpired = errors.New("the delivery has expired or the database has restarted, so the sender must be read again")

// Lease guards against applying a [Letter] twice. If a destination lacks a letter's ID, either the letter is new, or it
// was applied and retention has forgotten the ID. A lease that has not expired proves that the letter is new.
//
// The lease begins before a read of the sender's checkpoint. Check it after the read of the destination, whose fence
// then protects the commit. Even a process without a retention policy checks it, because another process may have one.
//
// The lease also has a witness, which is a fence from the read of the sender. Pass it to the destination's commit,
// where the database checks that no failover since that read can have lost the sending entry. If the check fails, the
// database refutes the witness, and the lease expires at once.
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

// witnessOf returns the witness (see [Lease]) for the letters that view sends from log. The witness is the log's fence.
// A log that Relay.recall has built from memory lacks that fence, so the fence of the view's checkpoint serves instead.
func witnessOf(log envelope.Log, view string) *hint.Witness {
	return hint.NewWitness(uint64(cmp.Or(log.Fence, fenceOf(log, view))))
}

// leaseKey is the context key of the [Lease] that a [Relay] passes through its view to a [Courier].
type leaseKey struct{}
