package relay

import (
	"context"
	"time"

	"github.com/goferry/goferry/internal/service/envelope"
)

const (
	// minStuckAfter is the shortest time without progress after which the courier starts a [detour] for a sending key,
	// which delivers the letters beyond the key's checkpoint.
	minStuckAfter = 250 * time.Millisecond
	// forgetIdleAfter is how long an idle sender and its detour are remembered. It is longer than the sweeper's backoff
	// between two attempts to deliver from a blocked checkpoint.
	forgetIdleAfter = 15 * time.Minute
)

// sender is a key with letters that this process has committed or is delivering. A timer checks the sender's progress,
// and starts a [detour] if the sender is stuck. A sender has at most one running detour.
//
// Forgetting a sender loses no letter, because the stored checkpoint is still before every undelivered one.
// Courier.mu guards all fields.
type sender struct {
	checkpoint   int64           // the offset of the checkpoint, as far as this process knows
	blockedQueue string          // the queue at which the checkpoint has stopped, if this process retries it
	activeAt     time.Time       // when the sender last made progress, or a delivery or detour began or ended
	queued       bool            // This process is going to deliver from the checkpoint, and has not begun.
	inTransit    []transitLetter // the letters of this process that count for backpressure, in offset order

	checkTimer *time.Timer // calls checkSender
	checkAt    time.Time   // when checkTimer fires; zero if the next check may be scheduled for any time

	needsDetour   bool // The sender is known to be stuck, so its next detour begins without a wait.
	detourRunning bool
	detour        detour
}

// stuckAfter returns how long a sender may go without progress. It grows with the typical duration of a send.
func (c *Courier) stuckAfter() time.Duration { return max(minStuckAfter, c.sendSlots.Patience()) }

// senderOfLocked returns the sender of key. If there is none, it adds one at the given checkpoint. The caller holds
// c.mu.
func (c *Courier) senderOfLocked(key string, checkpoint int64) *sender {
	if c.senders[key] == nil {
		c.senders[key] = &sender{checkpoint: checkpoint, activeAt: time.Now()}
	}
	return c.senders[key]
}

// Committed counts the letters that this process has just appended to the log of key as in transit, and begins to
// watch their progress. stored is the result of the commit.
func (c *Courier) Committed(key string, stored envelope.Log) {
	mark, _ := stored.Mark(c.mail.View)
	for _, row := range stored.Added() {
		letters, _ := c.mail.Letters(key, row) // The delivery meets the same error, and reports it.
		if len(letters) == 0 {
			continue
		}

		c.mu.Lock()
		if c.detourCtx != nil {
			s := c.senderOfLocked(key, mark.Shown)

			// After a commit that found the view caught up, the relay of this process delivers the key.
			wasCaughtUp := mark.Behind && mark.Shown == stored.Added()[0].Pos
			if wasCaughtUp && len(s.inTransit) == 0 {
				s.queued = true
			}
			c.countLocked(s, row, letters)

			checkpointBlocked := mark.Stall != "" || s.detour.next > mark.Shown
			if checkpointBlocked {
				s.needsDetour = true
			}
			c.scheduleCheckLocked(key, s, c.stuckAfter())
		}
		c.mu.Unlock()
	}
}

// deliveryBegan notes that the sweeper has begun to deliver key from the given checkpoint. It schedules checkSender,
// which starts a detour if the delivery takes too long.
func (c *Courier) deliveryBegan(key string, checkpoint int64) {
	c.mu.Lock()
	defer c.mu.Unlock()

	s := c.senderOfLocked(key, checkpoint)
	if s.queued {
		c.lastDequeue = time.Now()
		s.queued = false
		s.activeAt = c.lastDequeue
	}
	c.scheduleCheckLocked(key, s, c.stuckAfter())
}

// deliveryEnded notes that the letters of key before offset are applied. If a letter at offset has failed,
// blockedQueue is its queue, and a detour begins at once.
func (c *Courier) deliveryEnded(key string, offset int64, blockedQueue string) {
	c.mu.Lock()
	defer c.mu.Unlock()

	s := c.senders[key]
	if s == nil {
		return
	}

	s.checkpoint = offset
	s.blockedQueue = blockedQueue
	s.activeAt = time.Now()
	c.uncountBeforeLocked(s, offset)

	if blockedQueue != "" {
		s.needsDetour = true
		c.scheduleCheckLocked(key, s, 0)
		return
	}
	detourInUse := s.detourRunning || s.detour.next > offset
	if len(s.inTransit) == 0 && !detourInUse {
		c.forgetSenderLocked(key, s)
	}
}

// forgetSenderLocked drops s, the sender of key, with its timer and its letters in transit. The caller holds c.mu.
func (c *Courier) forgetSenderLocked(key string, s *sender) {
	if s.checkTimer != nil {
		s.checkTimer.Stop()
	}
	c.uncountAllLocked(s)
	delete(c.senders, key)
}

// scheduleCheckLocked makes sure that checkSender runs for s within the duration wait. If s needs a detour and has none
// running, the check runs at once. The caller holds c.mu.
func (c *Courier) scheduleCheckLocked(key string, s *sender, wait time.Duration) {
	if s.needsDetour && !s.detourRunning {
		wait = 0
	}

	checkAt := time.Now().Add(wait)
	switch {
	case s.checkTimer == nil:
		s.checkTimer = time.AfterFunc(wait, func() { c.checkSender(key, s) })
	case s.checkAt.IsZero() || checkAt.Before(s.checkAt):
		s.checkTimer.Reset(wait)
	default:
		return // An earlier check is already scheduled.
	}
	s.checkAt = checkAt
}

// checkSender runs when the timer of s fires. It starts a detour if s has made no progress, forgets s if it has long
// been idle, and otherwise schedules the next check.
func (c *Courier) checkSender(key string, s *sender) {
	c.mu.Lock()
	defer c.mu.Unlock()

	s.checkAt = time.Time{}
	idle := time.Since(s.activeAt)
	stuckAfter := c.stuckAfter()
	hasWork := s.detourRunning || s.needsDetour || len(s.inTransit) > 0

	switch {
	case c.senders[key] != s:
		// The sender was forgotten after its timer had fired.
	case c.detourCtx == nil, idle >= forgetIdleAfter && !hasWork:
		c.forgetSenderLocked(key, s)
	case s.detourRunning:
		if idle >= 2*stuckAfter {
			// The sending key itself hangs. Its letters must not hold up other senders through backpressure.
			c.uncountAllLocked(s)
		}
		c.scheduleCheckLocked(key, s, stuckAfter)
	case s.needsDetour:
		c.startDetourLocked(key, s, stuckAfter)
	case idle < stuckAfter:
		c.scheduleCheckLocked(key, s, stuckAfter-idle)
	case s.queued && idle < takeoverAfter && time.Since(c.lastDequeue) < stuckAfter:
		// The sender only waits in the sweeper's queue, which is moving. A detour would send its letters twice.
		c.scheduleCheckLocked(key, s, stuckAfter)
	default:
		c.startDetourLocked(key, s, stuckAfter)
	}
}

// startDetourLocked starts a detour for s in a new goroutine, and schedules a check of its progress after checkAfter.
// The caller holds c.mu.
func (c *Courier) startDetourLocked(key string, s *sender, checkAfter time.Duration) {
	s.detourRunning = true
	s.activeAt = time.Now()
	c.scheduleCheckLocked(key, s, checkAfter)

	ctx := c.detourCtx
	c.detourWork.Go(func() { c.runDetour(ctx, key, s) })
}

// runDetour waits for a concurrency slot, makes one detour, and schedules the next check of s.
func (c *Courier) runDetour(ctx context.Context, key string, s *sender) {
	slot, err := c.detourSlots.Acquire(ctx)
	if err != nil {
		return // The courier is stopping, and forgets all senders.
	}
	nextAfter, err := c.makeDetour(ctx, key, s)
	c.detourSlots.Release(slot, err == nil)

	c.mu.Lock()
	defer c.mu.Unlock()

	s.detourRunning = false
	s.checkAt = time.Time{} // The check below replaces the one that watched this detour.
	s.activeAt = time.Now()

	switch {
	case c.senders[key] != s:
		// The sender was forgotten during the detour.
	case err != nil:
		// The delivery from the checkpoint meets the same error, reports it, and asks for another detour.
		c.uncountAllLocked(s)
		c.scheduleCheckLocked(key, s, forgetIdleAfter)
	case len(s.inTransit) > 0:
		c.scheduleCheckLocked(key, s, c.stuckAfter())
	case nextAfter == 0 && !s.needsDetour:
		c.forgetSenderLocked(key, s)
	default:
		c.scheduleCheckLocked(key, s, nextAfter)
	}
}
