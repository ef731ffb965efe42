package ferry

import (
	"fmt"
	"time"
)

// A call that has run for Config.StallAfter stalls: it gives up its slot permanently, retries included, so
// that stuck keys cannot occupy all slots. It keeps its goroutine, which is why the number of stalled calls
// is limited. Beyond the limit a call keeps its slot, and is checked again later.
const (
	maxStalledCommits   = 1024
	maxStalledFollowUps = 4096 // counted separately, so that a hanging view cannot crowd out stuck commits
)

// overloadFactor is how many times slower than the store's recent replies a commit must be to stall.
const overloadFactor = 4

// watchLocked schedules checkStallLocked for c after Config.StallAfter, instead of any earlier check.
func (f *Ferry[K, I, O]) watchLocked(c *callContext[K, I, O], now time.Duration) {
	f.unwatchLocked(c)
	c.watchNode.value = c
	f.watched.pushLocked(&c.watchNode, now)
}

// unwatchLocked cancels the scheduled check of c, if there is one.
func (f *Ferry[K, I, O]) unwatchLocked(c *callContext[K, I, O]) {
	if c.watchNode.value != nil {
		f.watched.remove(&c.watchNode)
		c.watchNode.value = nil
	}
}

// checkStallLocked runs every Config.StallAfter for a call that may still have to stall or to detach its
// follow-up.
func (f *Ferry[K, I, O]) checkStallLocked(c *callContext[K, I, O]) {
	f.unwatchLocked(c)

	now := f.clock.now()
	if c.followUp != nil {
		f.checkFollowUpLocked(c, now)
	} else {
		f.checkCommitLocked(c, now)
	}
}

// checkFollowUpLocked stalls c, which is waiting for its follow-up. It also detaches the follow-up if the
// callers have been answered, or if it hangs and they have all stopped waiting.
func (f *Ferry[K, I, O]) checkFollowUpLocked(c *callContext[K, I, O], now time.Duration) {
	f.stallLocked(c, stalledFollowUp)

	answered := c.batch == nil
	hanging := now-c.followUp.began >= max(hangAfter, c.followUp.minWait)
	if answered || (hanging && !c.batch.hasCallersLocked()) {
		f.detachLocked(c)
	} else {
		f.watchLocked(c, now)
	}
}

// checkCommitLocked stalls c, which has no follow-up, if it is much slower than the store's recent replies.
// An overloaded store answers every call slowly, and more concurrent calls would only make them time out.
func (f *Ferry[K, I, O]) checkCommitLocked(c *callContext[K, I, O], now time.Duration) {
	recentLatency := max(f.dispatchQueue.callTime, f.longestRead)
	if now-c.start >= overloadFactor*recentLatency {
		f.stallLocked(c, stalledCommit)
	}

	if !c.isStalledLocked() {
		f.watchLocked(c, now)
	}
}

// stallLocked frees the slot of c, if it holds one and the limit for this kind of stall allows. kind is
// stalledCommit or stalledFollowUp.
func (f *Ferry[K, I, O]) stallLocked(c *callContext[K, I, O], kind slotState) {
	count := &f.stalledCommits
	limit := maxStalledCommits
	if kind == stalledFollowUp {
		count = &f.stalledFollowUps
		limit = maxStalledFollowUps
	}

	if c.slot == holdsSlot && *count < limit {
		f.freeSlotLocked(c)
		c.slot = kind
		*count++
	}
}

// isStalledLocked reports whether c has stalled. The lock that it needs is Ferry.mu.
func (c *callContext[K, I, O]) isStalledLocked() bool {
	return c.slot == stalledCommit || c.slot == stalledFollowUp
}

// isStalled reports whether the inputs of l are queued behind a stalled call.
func (l *lane[K, I, O]) isStalled() bool { return l.batch != nil && l.batch.context.isStalledLocked() }

// HasRead implements [callctx.CallProgress]. It records a slow read for checkCommitLocked. In a burst all reads come
// before the first commit, so until a call succeeds, slow reads are the only sign of an overloaded store.
func (c *callContext[K, I, O]) HasRead() {
	f := c.ferry
	if f.cfg.StallAfter <= 0 {
		return
	}

	took := f.clock.now() - c.start
	if overloadFactor*took <= f.cfg.StallAfter {
		return // Such a fast read cannot delay a stall, so it is not worth the lock.
	}

	f.mu.Lock()
	defer f.mu.Unlock()

	f.longestRead = max(f.longestRead, took)
}

// deadAfter is how long calls may ignore their deadlines before [Ferry.Live] fails.
const deadAfter = time.Minute

// Live is a liveness probe: it fails only for what a restart can fix. That is when a batch has
// ignored its deadline for a minute and no batch has returned in that time, as after a deadlock in
// the batch function. It passes while other keys make progress, and during the outage of a store
// that honours cancellation. Live does no I/O.
func (f *Ferry[K, I, O]) Live() error {
	f.mu.Lock()
	defer f.mu.Unlock()

	if f.inFlight.len == 0 || f.cfg.BatchTimeout < 0 {
		return nil
	}

	now := f.clock.now()
	oldestAge := now - f.inFlight.head.since
	ignoresDeadline := oldestAge-f.cfg.BatchTimeout > deadAfter
	noProgress := now-f.lastReturn > deadAfter
	if ignoresDeadline && noProgress {
		return fmt.Errorf("ferry: batches hang and ignore their deadline: %d in flight, the oldest for %v",
			f.inFlight.len, oldestAge.Round(time.Second))
	}
	return nil
}
