package relay

import (
	"context"
	"math"
	"slices"

	"github.com/goferry/goferry/internal/envelope"
)

const (
	// maxTransit is the number of undelivered messages at which senders wait, and maxTransitOfKey
	// the same for one key. Messages that are held for a failing or hanging destination do not count.
	maxTransit, maxTransitOfKey = 2048, 1024
	// shareOfKey is the most that one key adds to the total, so that a fan-out delays only its key.
	shareOfKey = 256
)

// transit applies backpressure to the commands that send messages. Its total is the sum of the senders' sent
// messages, with at most shareOfKey for each. A command is checked before its commit and counted after it,
// so concurrent commands may exceed the bounds. Courier.mu guards it.
type transit struct {
	total int
	room  chan struct{} // closed when there may be room again; nil unless a caller waits
}

// sent is a message in the entry at an offset.
type sent struct {
	offset int64
	queue  string
	to     address
}

// full returns nil if there is room for the mail of a new entry of key, and otherwise a channel that is
// closed when there may be.
func (c *Courier) full(key string, entry *envelope.Entry) <-chan struct{} {
	if !entry.HasMail(c.mail.View) {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := c.senders[key]; c.transit.total < maxTransit && (s == nil || len(s.sent) < maxTransitOfKey) {
		return nil
	}
	if c.transit.room == nil {
		c.transit.room = make(chan struct{})
	}
	return c.transit.room
}

// Busy reports whether messages that this process has committed are in transit.
func (c *Courier) Busy() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.transit.total > 0
}

// count adds the letters of row. c.mu is held.
func (c *Courier) count(s *sender, row envelope.Row, letters []Letter) {
	before := len(s.sent)
	for _, letter := range letters {
		s.sent = append(s.sent, sent{row.Pos, letter.queue(), letter.address()})
	}
	c.recount(s, before)
}

// settle stops counting the messages of s before offset. c.mu is held.
func (c *Courier) settle(s *sender, offset int64) {
	before := len(s.sent)
	for len(s.sent) > 0 && s.sent[0].offset < offset {
		s.sent = s.sent[1:]
	}
	c.recount(s, before)
}

func (c *Courier) settleAll(s *sender) { c.settle(s, math.MaxInt64) }

// settleDetour stops counting the messages that the detour has passed, unless their destination is
// merely busy: its senders must slow down. c.mu is held.
func (c *Courier) settleDetour(s *sender) {
	before := len(s.sent)
	s.sent = slices.DeleteFunc(s.sent, func(m sent) bool {
		h := s.detour.held[m.queue]
		return m.offset < s.detour.next && (h == nil || m.offset < h.from || h.backoff > 0 || c.silent(m.to))
	})
	c.recount(s, before)
}

// recount updates the total after s.sent has changed from the length before. c.mu is held.
func (c *Courier) recount(s *sender, before int) {
	t := &c.transit
	full := t.total >= maxTransit || before >= maxTransitOfKey
	t.total += min(len(s.sent), shareOfKey) - min(before, shareOfKey)
	if full && t.room != nil && len(s.sent) < before && t.total < maxTransit {
		close(t.room)
		t.room = nil
	}
}

// Couriers are those of one service's logs. Each has its own slots and its own bound on transit, so
// that the destinations of one do not hold up another.
type Couriers []*Courier

// Committed is [Courier.Committed] for all.
func (all Couriers) Committed(key string, stored envelope.Log) {
	for _, c := range all {
		c.Committed(key, stored)
	}
}

// Full reports whether a new entry of key has mail for a courier with too much in transit.
func (all Couriers) Full(key string, entry *envelope.Entry) bool {
	return slices.ContainsFunc(all, func(c *Courier) bool { return c.full(key, entry) != nil })
}

// Admit waits until each courier has had room for entry. It returns the error of ctx if that ends first.
func (all Couriers) Admit(ctx context.Context, key string, entry *envelope.Entry) error {
	for _, c := range all {
		for room := c.full(key, entry); room != nil; room = c.full(key, entry) {
			select {
			case <-room:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}
	return nil
}

// Busy reports whether any of them is.
func (all Couriers) Busy() bool { return slices.ContainsFunc(all, (*Courier).Busy) }
