package ferry

import (
	"fmt"
	"time"
)

// A call that has run for Config.StallAfter is stalled. It gives up its slot permanently, retries
// included, so that stuck keys cannot occupy all slots. It keeps its goroutine, which is why the
// number of stalled calls is limited. Beyond the limit a call keeps its slot, and is checked again.
const (
	maxStalledCommits   = 1024
	maxStalledFollowUps = 4096 // counted separately, so that a hanging view cannot crowd out the others
)

// watch has checkStall called for c after Config.StallAfter.
func (f *Ferry[K, I, O]) watch(c *callContext[K, I, O], now time.Duration) {
	f.unwatch(c)
	c.watched.value = c
	f.watched.push(&c.watched, now)
}

func (f *Ferry[K, I, O]) unwatch(c *callContext[K, I, O]) {
	if c.watched.value != nil {
		f.watched.remove(&c.watched)
		c.watched.value = nil
	}
}

// checkStall is called every Config.StallAfter for a call that may still have to stall or detach.
func (f *Ferry[K, I, O]) checkStall(c *callContext[K, I, O]) {
	f.unwatch(c)
	now := f.clock.now()
	switch {
	case c.followUp != nil:
		f.stall(c, stalledFollowUp)
		if u := c.followUp; c.batch == nil || now-u.began >= max(hangAfter, u.turn) && !c.batch.hasCallers() {
			f.detach(c)
		} else {
			f.watch(c, now)
		}
	default:
		// An overloaded store answers every call slowly, and more calls would only make them time out.
		if now-c.start >= 4*max(f.slotQueue.callTime, f.longestRead) {
			f.stall(c, stalledCommit)
		}
		if !c.isStalled() {
			f.watch(c, now)
		}
	}
}

// stall frees the slot of c, if it holds one and the limit for this kind of stall allows.
func (f *Ferry[K, I, O]) stall(c *callContext[K, I, O], as slotState) {
	count, limit := &f.stalledCommits, maxStalledCommits
	if as == stalledFollowUp {
		count, limit = &f.stalledFollowUps, maxStalledFollowUps
	}
	if c.slot == holdsSlot && *count < limit {
		f.freeSlot(c)
		c.slot = as
		*count++
	}
}

func (c *callContext[K, I, O]) isStalled() bool {
	return c.slot == stalledCommit || c.slot == stalledFollowUp
}

// isStalled reports whether the inputs of l are queued behind a stalled call.
func (l *lane[K, I, O]) isStalled() bool { return l.batch != nil && l.batch.context.isStalled() }

// HasRead implements [callctx.Teller]. In a burst every read is ahead of the first commit, so slow reads
// are the only sign of an overloaded store until a call succeeds.
func (c *callContext[K, I, O]) HasRead() {
	f := c.ferry
	if f.cfg.StallAfter <= 0 {
		return
	}
	if took := f.clock.now() - c.start; 4*took > f.cfg.StallAfter { // A quicker read delays no stall.
		f.mu.Lock()
		defer f.mu.Unlock()
		f.longestRead = max(f.longestRead, took)
	}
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
	if f.callsOut.len == 0 || f.cfg.BatchTimeout < 0 {
		return nil
	}
	now := f.clock.now()
	age := now - f.callsOut.head.since
	if age-f.cfg.BatchTimeout <= deadAfter || now-f.lastReturn <= deadAfter {
		return nil
	}
	return fmt.Errorf("ferry: batches hang and ignore their deadline: %d in flight, the oldest for %v", f.callsOut.len, age.Round(time.Second))
}
