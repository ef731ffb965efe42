package relay

import (
	"context"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/base/operator"
	"github.com/goferry/goferry/internal/service/envelope"
)

// owner says which process is believed to deliver a key. The package comment has the transitions.
type owner uint8

const (
	// ownerUnknown means that the key was already pending when this process met it, and that no process has been seen
	// to write its checkpoint since. A claim never returns to this state.
	ownerUnknown owner = iota
	// ownerSelf means that this process delivers the key.
	ownerSelf
	// ownerOther means that another process was seen to write the checkpoint.
	ownerOther
)

// claim is what this process knows about the checkpoint of a pending key. It is a belief and not a lock: two
// processes may both think that they own a key, and then the first to write the checkpoint makes the other's
// write conflict. So a claim that is lost or wrong may delay or repeat a delivery, but never skips an entry.
//
// Relay.mu guards the claims in Relay.claims. A visit decides on a copy, which needs no lock.
type claim struct {
	owner owner
	drain drainState

	// fence is the checkpoint's latest known fence. It is zero from [Relay.Adopt] until the first visit.
	fence backends.Fence
	// fenceSeenAt is when this process first saw fence. The wait for a takeover counts from then.
	fenceSeenAt time.Time

	// These two fields are valid only in the state ownerSelf.
	checkpoint    backends.Mark  // the checkpoint to which the field fence belongs
	previousFence backends.Fence // the checkpoint's fence before this process last wrote it, if it has

	// backlogEnd is the length of the log when this process found the key already pending. The entries before this
	// offset are delivered at the sweeper's limited rate for backlogs.
	backlogEnd int64
	// committedEnd is the length of the log after this process's last commit during the claim, or zero.
	committedEnd int64
	// offeredAt is when this process offered the key to the others, or zero: see offer.go.
	offeredAt time.Time

	// expeditedAt is when a commit or Close last woke the key, to have it visited before the sweeper's next scan. It is
	// used to keep these wakes apart in time.
	expeditedAt time.Time

	// These flags are independent of the states, and of each other.
	expedited bool // The next visit may come from a wake by a commit or Close, which bypasses the rate limit.
	failed    bool // A read or delivery has failed, with no progress here since. Close does not wait for the key.
}

// expedite notes that the caller is about to wake the key ahead of the sweeper's scans.
func (c *claim) expedite() {
	c.expeditedAt = time.Now()
	c.expedited = true
}

// claimOfLocked returns the claim of key. If there is none, it adds one with an unknown owner, and with the given
// fence and backlogEnd. The caller holds r.mu.
func (r *Relay) claimOfLocked(key string, fence backends.Fence, backlogEnd int64) *claim {
	if r.claims[key] == nil {
		r.claims[key] = &claim{owner: ownerUnknown, fence: fence, fenceSeenAt: time.Now(), backlogEnd: backlogEnd}
	}
	return r.claims[key]
}

// updateClaim calls change, under r.mu, with the claim of key. It does nothing if there is none.
func (r *Relay) updateClaim(key string, change func(*claim)) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if c := r.claims[key]; c != nil {
		change(c)
	}
}

// checkpointWritten records that this process has written the checkpoint of key. The parameters from and to are the old
// and the new checkpoint. The process owns the key if the view is still behind, and otherwise releases the key.
func (r *Relay) checkpointWritten(key string, from, to backends.Mark) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if !to.Behind {
		// A claim with another fence comes from a newer commit, and stays.
		if c := r.claims[key]; c != nil && c.fence == from.Fence {
			delete(r.claims, key)
		}
		return
	}

	c := r.claimOfLocked(key, to.Fence, 0)
	continuesClaim := c.owner == ownerSelf && c.fence == from.Fence
	if !continuesClaim {
		// The entries cached in r.handed belong to another checkpoint, and a failover may have lost them from the store.
		// Drop them, or the next visit would deliver them with the new fence as evidence that they are stored.
		r.handed.take(key)
	}

	c.owner = ownerSelf
	c.fence = to.Fence
	c.fenceSeenAt = time.Now()
	c.checkpoint = to
	c.previousFence = from.Fence
	if to.Shown != from.Shown {
		c.failed = false
	}
}

// observe updates the claim of key with the checkpoint that a visit has read, and returns a copy of the claim.
func (r *Relay) observe(key string, stored visitedLog, mark backends.Mark) claim {
	r.mu.Lock()
	defer r.mu.Unlock()

	c := r.claimOfLocked(key, mark.Fence, stored.Len)
	switch {
	case c.fence == mark.Fence:
		// No process has written the checkpoint since this one last saw it.
	case c.fence == 0:
		// This is the first visit since Relay.Adopt added the claim, which it does without a fence.
		c.fence = mark.Fence
		c.fenceSeenAt = time.Now()
		c.backlogEnd = stored.Len
	case c.fence != stored.claimedFence:
		// The claim has changed during the visit's read, so it may be newer than the checkpoint that was read. Leave the
		// claim alone, and return one that postpones the key. The next visit decides.
		return claim{owner: ownerOther, fenceSeenAt: time.Now()}
	default:
		c.owner = ownerOther
		c.fence = mark.Fence
		c.fenceSeenAt = time.Now()
	}
	return *c
}

// mayDeliver reports whether this process may deliver key from the checkpoint mark. c is the result of observe.
func (r *Relay) mayDeliver(ctx context.Context, key string, mark backends.Mark, c claim) bool {
	if mark.Stall == operator.Offered {
		return r.mayTakeOffer(mark, c)
	}
	if c.owner == ownerSelf || c.abandoned() || isFailedBucket(mark) {
		return true
	}
	if c.owner == ownerOther || mark.Stall == operator.Taken {
		return false
	}

	// No other process has been seen at work. Waiting for one is pointless where a duplicate is harmless or
	// unavoidable.
	switch {
	case mark.Stall != "":
		return !r.mayHaveMissedRetry(mark) // A retry after a failure repeats entries anyway.
	case r.view.Name == envelope.TimersView:
		return true // No process owns a bucket of timers that has just become due.
	case envelope.Sends(r.view.Name):
		// Destinations drop duplicate messages and commands. So there is no need to watch the fence for takeoverAfter: it
		// is enough that the first undelivered entry is that old.
		for row, err := range r.store.Entries(ctx, key, mark.Shown, mark.Shown+1) {
			return err == nil && ageOf(row) >= takeoverAfter
		}
	}
	return false
}

// rereadTime is how long a relay that has yielded the store may need to read all pending keys.
const rereadTime = time.Minute

// mayHaveMissedRetry reports whether another process may be retrying the failed checkpoint mark unnoticed, so that
// this one should watch the fence first.
//
// A process normally reads a key within a scan of its failure, and so notices every later retry. One that has yielded
// may first read the key after the outage, while another process is delivering it with success.
func (r *Relay) mayHaveMissedRetry(mark backends.Mark) bool {
	if envelope.Sends(r.view.Name) || operator.HasRetry(mark.Stall) {
		return false // A repeated letter is harmless, and an operator is waiting for a requested retry.
	}
	return r.catchUp.pressure.sinceLate() < rereadTime
}

// abandoned reports whether the checkpoint's fence has been unchanged for so long that the key may be taken over.
func (c *claim) abandoned() bool { return time.Since(c.fenceSeenAt) >= takeoverAfter }

// isFailedBucket reports whether mark belongs to a bucket (a log of timers) whose delivery has failed. Every process
// retries such a bucket, and none claims it. The timers' destination service may be open only in some processes, and a
// claim by any other process would keep those from delivering.
func isFailedBucket(mark backends.Mark) bool {
	return mark.View == envelope.TimersView && mark.Stall != ""
}

// ageOf returns the time since the entry of row was created. An entry is created before it is committed.
func ageOf(row envelope.Row) time.Duration { return time.Since(time.UnixMicro(row.Entry.Time)) }
