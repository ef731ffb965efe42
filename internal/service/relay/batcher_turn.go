package relay

import (
	"slices"
	"time"
)

// turn is the right of one batch, and of the halves into which it is split, to call the handler. It counts towards
// [Batcher].MaxCalls. Only the batch's goroutine uses it.
//
// A batch of n keys that all fail makes 2n-1 calls, and does so with every retry. So between two halves it lends its turn
// to a batch of healthy keys. It does not do that after every call, because the deadlines of its own keys keep running,
// and most of those may be healthy too.
type turn struct {
	isRetry   bool          // Each key has failed alone in its last call.
	failedFor time.Duration // the time in failed calls since the batch last got the turn
	waitLeft  time.Duration // how much longer the batch may wait, and still have visitTimeout for its calls
	lost      bool          // The turn was lent, and did not come back within waitLeft.
}

// newTurn returns the turn for parts, which have just left q.
func newTurn(q *batchQueue, parts []*Part) *turn {
	t := &turn{isRetry: q.maxKeys == maxFailedKeys, waitLeft: maxQueueTime}
	for _, p := range parts {
		t.waitLeft = min(t.waitLeft, time.Until(p.waitUntil))
	}
	return t
}

// giveWay lets a waiting batch of healthy keys run, if t belongs to a retry that fails slowly. It returns when t is
// back or lost.
//
// It need not watch a context. Close cancels the borrower's call too, and the end of that returns the turn.
func (b *Batcher) giveWay(t *turn) {
	if !t.isRetry || t.failedFor < slowCallAfter {
		return
	}

	returned := b.lendTurn()
	if returned == nil {
		return
	}

	lentAt := time.Now()
	select {
	case <-returned:
	case <-time.After(t.waitLeft):
		t.lost = b.abandonTurn(returned)
	}
	t.waitLeft -= time.Since(lentAt)
	t.failedFor = 0
}

// lendTurn starts a batch of healthy keys in place of the caller's, and returns a channel that is closed when the caller
// has a turn again. It returns nil if no such batch is waiting for a turn.
func (b *Batcher) lendTurn() (returned chan struct{}) {
	b.mu.Lock()
	defer b.mu.Unlock()

	healthy := b.queues[maxBatchEntries]
	if healthy == nil || !b.isAtLimitLocked() {
		return nil
	}

	b.runningCalls--
	b.dispatchLocked(healthy)
	if !b.isAtLimitLocked() { // No batch was due.
		b.runningCalls++
		return nil
	}

	returned = make(chan struct{})
	b.lenders = append(b.lenders, returned)
	return returned
}

// abandonTurn ends the wait for a lent turn. It returns false if the turn has come back meanwhile.
func (b *Batcher) abandonTurn(returned chan struct{}) bool {
	b.mu.Lock()
	defer b.mu.Unlock()

	i := slices.Index(b.lenders, returned)
	if i < 0 {
		return false
	}
	b.lenders = slices.Delete(b.lenders, i, i+1)
	return true
}
