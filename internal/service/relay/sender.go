package relay

import (
	"context"
	"time"

	"github.com/goferry/goferry/internal/envelope"
)

const (
	// stuckAfter is the shortest time without progress after which a sender gets a detour.
	stuckAfter = 250 * time.Millisecond
	// idleAfter is how long a detour is remembered. It outlasts the backoff of the checkpoint.
	idleAfter = 15 * time.Minute
)

// sender is a key with messages that this process has committed or is delivering. It runs at most one detour
// at a time. Forgetting it loses no message, because the stored checkpoint is still before every undelivered
// one. Courier.mu guards it.
type sender struct {
	checkpoint int64     // the highest that this process knows
	blocking   string    // the queue at which the checkpoint has stopped, if this process retries it
	active     time.Time // when it last made progress
	queued     bool      // This process is going to deliver from the checkpoint, and has not begun.
	sent       []sent    // committed here, and still counted as in transit

	timer   *time.Timer
	due     time.Time // of timer; zero once it has fired
	stuck   bool      // A detour is needed, without waiting any longer.
	running bool
	detour  detour
}

// patience returns how long a sender may go without progress.
func (c *Courier) patience() time.Duration { return max(stuckAfter, c.sending.Patience()) }

// senderOf returns the sender of key, which it adds if necessary. c.mu is held.
func (c *Courier) senderOf(key string, checkpoint int64) *sender {
	if c.senders[key] == nil {
		c.senders[key] = &sender{checkpoint: checkpoint, active: time.Now()}
	}
	return c.senders[key]
}

// Committed is called after this process has appended to a log.
func (c *Courier) Committed(key string, stored envelope.Log) {
	mark, _ := stored.Mark(c.mail.View)
	for _, row := range stored.Added() {
		letters, _ := c.mail.Letters(key, row) // The delivery reports an error.
		if len(letters) == 0 {
			continue
		}
		c.mu.Lock()
		if c.life != nil {
			s := c.senderOf(key, mark.Shown)
			s.queued = s.queued || len(s.sent) == 0 && mark.Behind && mark.Shown == stored.Added()[0].Pos
			c.count(s, row, letters)
			s.stuck = s.stuck || mark.Stall != "" || s.detour.next > mark.Shown
			c.schedule(key, s, c.patience())
		}
		c.mu.Unlock()
	}
}

// watch starts a detour if the delivery from this checkpoint takes too long.
func (c *Courier) watch(key string, checkpoint int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.senderOf(key, checkpoint)
	if s.queued {
		c.began = time.Now()
		s.queued, s.active = false, c.began
	}
	c.schedule(key, s, c.patience())
}

// delivered notes that the messages before offset are applied. blocking is the queue of the
// next, if that has failed.
func (c *Courier) delivered(key string, offset int64, blocking string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.senders[key]
	if s == nil {
		return
	}
	s.checkpoint, s.blocking, s.active = offset, blocking, time.Now()
	c.settle(s, offset)
	if blocking != "" {
		s.stuck = true
		c.schedule(key, s, 0)
	} else if len(s.sent) == 0 && s.detour.next <= offset && !s.running {
		c.forget(key, s)
	}
}

// forget drops the sender of key. c.mu is held.
func (c *Courier) forget(key string, s *sender) {
	if s.timer != nil {
		s.timer.Stop()
	}
	c.settleAll(s)
	delete(c.senders, key)
}

// schedule has s checked after wait at the latest. c.mu is held.
func (c *Courier) schedule(key string, s *sender, wait time.Duration) {
	if s.stuck && !s.running {
		wait = 0
	}
	due := time.Now().Add(wait)
	switch {
	case s.timer == nil:
		s.timer = time.AfterFunc(wait, func() { c.check(key, s) })
	case s.due.IsZero() || due.Before(s.due):
		s.timer.Reset(wait)
	default:
		return
	}
	s.due = due
}

// check starts a detour for a sender that has made no progress.
func (c *Courier) check(key string, s *sender) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s.due = time.Time{}
	switch idle, patience := time.Since(s.active), c.patience(); {
	case c.senders[key] != s:
	case c.life == nil || idle >= idleAfter && !s.running && !s.stuck && len(s.sent) == 0:
		c.forget(key, s)
	case s.running:
		if idle >= 2*patience { // The key itself hangs, and must not slow other senders.
			c.settleAll(s)
		}
		c.schedule(key, s, patience)
	case !s.stuck && idle < patience:
		c.schedule(key, s, patience-idle)
	case !s.stuck && s.queued && idle < takeover && time.Since(c.began) < patience: // Its turn will come.
		c.schedule(key, s, patience)
	default:
		life := c.life
		s.running, s.active = true, time.Now()
		c.schedule(key, s, patience)
		c.work.Go(func() { c.run(life, key, s) })
	}
}

// run makes one detour, and decides when the next is due.
func (c *Courier) run(ctx context.Context, key string, s *sender) {
	slot, err := c.detours.Acquire(ctx)
	if err != nil {
		return
	}
	next, err := c.makeDetour(ctx, key, s)
	c.detours.Release(slot, err == nil)

	c.mu.Lock()
	defer c.mu.Unlock()
	s.running, s.due, s.active = false, time.Time{}, time.Now()
	switch {
	case c.senders[key] != s:
	case err != nil: // The checkpoint's delivery meets the same error, reports it, and asks again.
		c.settleAll(s)
		c.schedule(key, s, idleAfter)
	case len(s.sent) > 0:
		c.schedule(key, s, c.patience())
	case next == 0 && !s.stuck:
		c.forget(key, s)
	default:
		c.schedule(key, s, next)
	}
}
