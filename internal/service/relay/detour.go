package relay

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/stable/hint"
)

const (
	detourPage = 256
	// maxHeld bounds the destinations that a detour holds. More than that is an outage.
	// A slot has no bound: its timers are unrelated, and each has a queue of its own.
	maxHeld = 4096
	// timeout bounds each read and each delivery of a detour.
	timeout = time.Minute
	// A held destination is retried after minRetry, doubling up to maxRetry.
	minRetry, maxRetry = 500 * time.Millisecond, time.Minute
)

var errLogChanged = errors.New("the log was trimmed or replaced")

// detour is the progress of a sender beyond its checkpoint: every message before next is applied,
// except those that are held. It is only in memory. Without it, the messages are submitted again.
type detour struct {
	next int64
	held map[string]*hold // by queue

	// The entry before next, to notice that the key was deleted and used again.
	lastID   string
	lastTime int64

	// witness is that of the first read, because a failover may undo what the detour has applied since.
	witness *hint.Witness
}

// hold says that the messages to a destination from an offset on are not known to be applied.
type hold struct {
	from     int64
	inFlight bool
	backoff  time.Duration
	until    time.Time // of the backoff
}

func (h *hold) ready() bool { return !h.inFlight && !time.Now().Before(h.until) }

// makeDetour delivers what it can of the messages beyond the checkpoint of key, unless that is
// advancing. It returns when the next detour is due, or 0 if nothing is pending.
func (c *Courier) makeDetour(ctx context.Context, key string, s *sender) (next time.Duration, err error) {
	c.mu.Lock()
	stuck, known := s.stuck, s.detour
	s.stuck = false
	c.mu.Unlock()
	reading, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	lease := NewLease()
	log, err := envelope.ReadMarks(reading, c.store, key)
	if err != nil {
		return 0, err
	}
	mark, _ := log.Mark(c.mail.View)
	valid := mark.Behind && mark.Shown < known.next && known.next <= log.Len && !known.witness.Refuted()
	if valid {
		if valid, err = c.matches(reading, key, known); err != nil {
			return 0, err // A new detour would forget the backoffs.
		}
	}

	c.mu.Lock()
	advanced := mark.Shown > s.checkpoint
	if s.checkpoint = mark.Shown; advanced {
		s.blocking = ""
	}
	c.settle(s, mark.Shown)
	if !valid {
		s.detour = detour{next: mark.Shown, held: map[string]*hold{}, witness: witnessOf(log, c.mail.View)}
	}
	lease.witness = s.detour.witness
	if log.Len == 0 || len(s.sent) > 0 && !mark.Behind && !advanced { // The key or the view is gone.
		c.settleAll(s)
	}
	c.mu.Unlock()
	if !mark.Behind || advanced && !stuck && mark.Stall == "" {
		return 0, nil
	}
	for !lease.Expired() {
		start, next := c.plan(s, mark, log.Len)
		if start >= log.Len {
			return next, nil
		}
		if err := c.sendPage(ctx, key, s, lease, start, min(start+detourPage, log.Len)); err != nil {
			return 0, err
		}
	}
	return minRetry, nil
}

// matches reports whether d was made from the log that key has now.
func (c *Courier) matches(ctx context.Context, key string, d detour) (bool, error) {
	for row, err := range c.store.Entries(ctx, key, d.next-1, d.next) {
		return err == nil && row.ID == d.lastID && row.Entry.Time == d.lastTime, err
	}
	return false, nil
}

// plan returns the first offset with messages to send now, and when the first backoff ends. The
// destination at the checkpoint is left to the sweeper, which retries it.
func (c *Courier) plan(s *sender, mark backends.Mark, length int64) (start int64, next time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.settleDetour(s)
	d := &s.detour
	start, next = d.next, idleAfter
	if c.mail.View == envelope.TimersView && start < length { // Each timer is tried before any is retried.
		return start, next
	}
	if len(d.held) >= maxHeld {
		start = length
		c.settleAll(s)
	}
	for to, h := range d.held {
		if h.from < mark.Shown && !h.inFlight {
			*h = hold{from: mark.Shown}
		}
		switch {
		case h.inFlight || h.from == mark.Shown && to == s.blocking:
		case h.ready():
			start = min(start, h.from)
		default:
			next = min(next, time.Until(h.until))
		}
	}
	return start, max(next, time.Millisecond)
}

// sendPage sends what is due of the entries from start to end. It does not wait for slow destinations.
func (c *Courier) sendPage(ctx context.Context, key string, s *sender, lease Lease, start, end int64) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	var rows []envelope.Row
	var err error
	for row, readErr := range c.store.Entries(ctx, key, start, end) {
		rows, err = append(rows, row), readErr
	}
	if err != nil || int64(len(rows)) != end-start {
		cancel()
		return cmp.Or(err, errLogChanged)
	}
	letters, readable, err := c.mail.lettersOf(key, rows, lease)
	if readable == 0 {
		cancel()
		return err
	}
	rows, end = rows[:readable], start+int64(readable)
	c.mu.Lock()
	parcels, held := s.detour.take(rows, letters), s.detour.held
	c.mu.Unlock()

	var sends sync.WaitGroup
	c.sendAll(ctx, sends.Go, key, parcels, func(to string, undelivered []Letter, err error) {
		if h := held[to]; err != nil {
			h.backoff = min(max(2*h.backoff, minRetry), maxRetry)
			h.inFlight, h.from, h.until = false, undelivered[0].Offset, time.Now().Add(h.backoff)
		} else if *h = (hold{from: end}); end >= s.detour.next {
			delete(held, to)
			return
		}
		if s.stuck = true; c.senders[key] == s { // The detour may have ended meanwhile.
			c.schedule(key, s, c.patience())
		}
	})
	answered := make(chan struct{})
	c.work.Go(func() {
		sends.Wait()
		cancel()
		close(answered)
	})
	select {
	case <-answered:
	case <-time.After(c.patience()):
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	s.active = time.Now()
	return nil
}

// take advances d over rows, and returns those of their letters that are now in flight. A queue gets
// none while an earlier one is in flight, in backoff or before rows.
func (d *detour) take(rows []envelope.Row, letters []Letter) [][]Letter {
	start, last := rows[0].Pos, rows[len(rows)-1]
	due := map[string]bool{}
	for to, h := range d.held {
		due[to] = h.ready() && start <= h.from && h.from <= last.Pos
	}
	parcels := parcelsOf(letters, func(to string, offset int64) bool {
		if d.held[to] == nil && offset >= d.next {
			d.held[to], due[to] = &hold{from: offset}, true
		}
		return due[to] && offset >= d.held[to].from
	})
	for _, parcel := range parcels {
		d.held[parcel[0].queue()].inFlight = true
	}
	if last.Pos >= d.next {
		d.next, d.lastID, d.lastTime = last.Pos+1, last.ID, last.Entry.Time
	}
	maps.DeleteFunc(d.held, func(to string, h *hold) bool {
		if due[to] && !h.inFlight {
			h.from = last.Pos + 1
		}
		return !h.inFlight && h.from >= d.next
	})
	return parcels
}
