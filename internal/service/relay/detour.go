package relay

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/base/hint"
	"github.com/goferry/goferry/internal/service/envelope"
)

const (
	// detourPageSize is the number of entries that a detour reads at once.
	detourPageSize = 256
	// detourTimeout limits a detour's read of the checkpoint, and its work on each page.
	detourTimeout = time.Minute
	// maxHeldQueues is the size of detour.held at which a detour stops reading ahead, because so many unfinished queues
	// mean an outage. A bucket (a log of timers) has no such limit: its timers are unrelated, and each has a queue of its
	// own.
	maxHeldQueues = 4096

	// A queue that has failed is retried after minBackoff, which doubles up to maxBackoff.
	minBackoff = 500 * time.Millisecond
	maxBackoff = time.Minute
)

var errLogChanged = errors.New("the log was trimmed or replaced")

// detour is the progress of a sending key beyond its checkpoint. It lets the key's other letters be delivered while one
// destination blocks the checkpoint. Every letter before the offset detour.next has been applied, unless its queue (see
// Letter.Queue) is in detour.held.
//
// A detour is only in memory. If it is lost, the letters are submitted again. Courier.mu guards it.
type detour struct {
	next int64
	held map[string]*hold // by queue

	// lastID and lastTime identify the entry at the offset next-1, to notice that the key was deleted and used again.
	lastID   string
	lastTime int64

	// witness is the sender's fence from the detour's first read, which lets the store detect a failover since then. The
	// latest read would not do, because an earlier failover may have undone letters that the detour counts as applied.
	witness *hint.Witness
}

// hold says that the letters of one queue are not known to be applied, from an offset on.
type hold struct {
	from     int64
	inFlight bool          // A parcel of the queue is being sent.
	backoff  time.Duration // zero unless the last send has failed
	retryAt  time.Time     // when the backoff ends
}

// ready reports whether the queue may be sent to now.
func (h *hold) ready() bool { return !h.inFlight && !time.Now().Before(h.retryAt) }

// makeDetour delivers what it can of the letters beyond the checkpoint of key, unless the checkpoint is advancing by
// itself. It returns the time until the next detour is due, or 0 if none is needed.
func (c *Courier) makeDetour(ctx context.Context, key string, s *sender) (nextAfter time.Duration, err error) {
	c.mu.Lock()
	knownStuck := s.needsDetour
	s.needsDetour = false
	previous := s.detour
	c.mu.Unlock()

	readCtx, cancel := context.WithTimeout(ctx, detourTimeout)
	defer cancel()

	lease := NewLease()
	log, err := c.readCheckpoints(readCtx, key)
	if err != nil {
		return 0, err
	}
	mark, _ := log.Mark(c.mail.View)
	resume, err := c.canResume(readCtx, key, previous, mark, log.Len)
	if err != nil {
		return 0, err // Starting a new detour instead would forget the backoffs.
	}

	c.mu.Lock()
	advanced := c.noteCheckpointLocked(s, mark, log.Len)
	if !resume {
		s.detour = detour{next: mark.Shown, held: map[string]*hold{}, witness: witnessOf(log, c.mail.View)}
	}
	lease.witness = s.detour.witness
	c.mu.Unlock()

	advancesByItself := advanced && !knownStuck && mark.Stall == ""
	if !mark.Behind || advancesByItself {
		return 0, nil
	}

	for !lease.Expired() {
		start, retryAfter := c.planPage(s, mark, log.Len)
		if start >= log.Len {
			return retryAfter, nil
		}

		end := min(start+detourPageSize, log.Len)
		if err := c.sendPage(ctx, key, s, lease, start, end); err != nil {
			return 0, err
		}
	}
	return minBackoff, nil // The next detour reads the checkpoint again, with a new lease.
}

// readCheckpoints makes the first read of a detour, which yields to late commands.
func (c *Courier) readCheckpoints(ctx context.Context, key string) (envelope.Log, error) {
	slot, err := c.detourReads.enter(ctx)
	if err != nil {
		return envelope.Log{}, err
	}
	defer c.detourReads.leave(slot)

	return envelope.ReadMarks(ctx, c.store, key)
}

// canResume reports whether the progress in d is still valid for the log of key, which now has the given checkpoint and
// length.
func (c *Courier) canResume(ctx context.Context, key string, d detour, mark backends.Mark, length int64) (bool, error) {
	aheadOfCheckpoint := mark.Behind && mark.Shown < d.next
	if !aheadOfCheckpoint || d.next > length || d.witness.Refuted() {
		return false, nil
	}

	// The key may have been deleted and used again.
	for row, err := range c.store.Entries(ctx, key, d.next-1, d.next) {
		if err != nil {
			return false, err
		}
		return row.ID == d.lastID && row.Entry.Time == d.lastTime, nil
	}
	return false, nil
}

// noteCheckpointLocked updates s with the checkpoint that a detour has read from a log of the given length. It reports
// whether the checkpoint has advanced. The caller holds c.mu.
func (c *Courier) noteCheckpointLocked(s *sender, mark backends.Mark, length int64) (advanced bool) {
	advanced = mark.Shown > s.checkpoint
	s.checkpoint = mark.Shown
	if advanced {
		s.blockedQueue = ""
	}
	c.uncountBeforeLocked(s, mark.Shown)

	// If the key or the view has been removed, no checkpoint will ever pass the letters that still count as in transit.
	keyIsGone := length == 0
	viewIsGone := len(s.inTransit) > 0 && !mark.Behind && !advanced
	if keyIsGone || viewIsGone {
		c.uncountAllLocked(s)
	}
	return advanced
}

// planPage returns the first offset that has letters to send now, or at least length if there is none. retryAfter is
// the time until the first backoff ends.
func (c *Courier) planPage(s *sender, mark backends.Mark, length int64) (start int64, retryAfter time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.uncountDetouredLocked(s)

	d := &s.detour
	start = d.next
	retryAfter = forgetIdleAfter
	if c.mail.View == envelope.TimersView && start < length {
		return start, retryAfter // Each timer is tried before any is retried.
	}
	if len(d.held) >= maxHeldQueues {
		// This is an outage. Stop reading ahead, and only retry the held queues. The sender's letters cannot be delivered
		// for now, so they must not count as in transit and make commands wait.
		start = length
		c.uncountAllLocked(s)
	}

	for queue, h := range d.held {
		if h.inFlight {
			continue
		}
		if h.from < mark.Shown {
			*h = hold{from: mark.Shown} // The checkpoint has passed the held letter, so its backoff is obsolete.
		}

		switch {
		case h.from == mark.Shown && queue == s.blockedQueue:
			// The sweeper retries the queue that blocks the checkpoint.
		case h.ready():
			start = min(start, h.from)
		default:
			retryAfter = min(retryAfter, time.Until(h.retryAt))
		}
	}
	return start, max(retryAfter, time.Millisecond)
}

// sendPage sends the letters that are due in the entries from start to end. It does not wait for slow destinations:
// their sends go on in the background.
func (c *Courier) sendPage(ctx context.Context, key string, s *sender, lease Lease, start, end int64) error {
	// The sends may go on after sendPage returns, so cancel is not deferred.
	ctx, cancel := context.WithTimeout(ctx, detourTimeout)

	rows, err := c.readPage(ctx, key, start, end)
	if err != nil {
		cancel()
		return err
	}
	letters, readable, err := c.mail.lettersOf(ctx, key, rows, lease)
	if readable == 0 {
		cancel()
		return err
	}

	// If lettersOf has failed at a row other than the first, the page ends before that row. The next page begins with
	// that row, and returns the error.
	rows = rows[:readable]
	end = start + int64(readable)

	c.mu.Lock()
	parcels := s.detour.advance(rows, letters)
	held := s.detour.held // A new detour may replace the map before a slow send returns.
	c.mu.Unlock()

	var sends sync.WaitGroup
	c.sendParcels(ctx, sends.Go, key, parcels, func(queue string, undelivered []Letter, err error) {
		h := held[queue]
		if err != nil {
			h.backOff(undelivered[0].Offset)
		} else {
			*h = hold{from: end}
			if end >= s.detour.next { // The queue has caught up with the detour.
				delete(held, queue)
				return
			}
		}

		// The queue is still held, and the detour may have ended meanwhile. Ask for another.
		s.needsDetour = true
		if c.senders[key] == s {
			c.scheduleCheckLocked(key, s, c.stuckAfter())
		}
	})

	allSent := make(chan struct{})
	c.detourWork.Go(func() {
		sends.Wait()
		cancel()
		close(allSent)
	})
	select {
	case <-allSent:
	case <-time.After(c.stuckAfter()):
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	s.activeAt = time.Now()
	return nil
}

// readPage returns all entries of key from start to end, or an error.
func (c *Courier) readPage(ctx context.Context, key string, start, end int64) (rows []envelope.Row, err error) {
	for row, readErr := range c.store.Entries(ctx, key, start, end) {
		rows = append(rows, row)
		err = readErr
	}

	if err != nil || int64(len(rows)) != end-start {
		return nil, cmp.Or(err, errLogChanged)
	}
	return rows, nil
}

// backOff records that the queue's letter at offset has failed, and doubles the backoff.
func (h *hold) backOff(offset int64) {
	h.from = offset
	h.inFlight = false
	h.backoff = min(max(2*h.backoff, minBackoff), maxBackoff)
	h.retryAt = time.Now().Add(h.backoff)
}

// advance moves d past rows, given the letters that those rows send. It returns the parcels to send, and marks their
// queues as in flight. To keep a queue's letters in order, the queue gets no parcel while it is in flight, in backoff,
// or held at an offset before the first row.
func (d *detour) advance(rows []envelope.Row, letters []Letter) []parcel {
	first, last := rows[0], rows[len(rows)-1]

	// A held queue is due for a send if it is ready, and is held at an offset within rows. Any other queue is due if it
	// has a letter that the detour had not reached yet.
	due := map[string]bool{}
	for queue, h := range d.held {
		due[queue] = h.ready() && first.Pos <= h.from && h.from <= last.Pos
	}
	parcels := parcelsOf(letters, func(queue string, offset int64) bool {
		if d.held[queue] == nil && offset >= d.next {
			d.held[queue] = &hold{from: offset}
			due[queue] = true
		}
		return due[queue] && offset >= d.held[queue].from
	})
	for _, p := range parcels {
		d.held[p[0].queue()].inFlight = true
	}

	if last.Pos >= d.next {
		d.next = last.Pos + 1
		d.lastID = last.ID
		d.lastTime = last.Entry.Time
	}

	// A due queue that got no parcel has no letters to send in rows, so its hold moves past them. A queue whose hold has
	// reached d.next is no longer held.
	maps.DeleteFunc(d.held, func(queue string, h *hold) bool {
		if due[queue] && !h.inFlight {
			h.from = last.Pos + 1
		}
		return !h.inFlight && h.from >= d.next
	})
	return parcels
}
