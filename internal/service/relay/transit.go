package relay

import (
	"context"
	"math"
	"slices"

	"github.com/goferry/goferry/internal/service/envelope"
)

const (
	// maxTransit is the number of letters in transit (committed, but not yet delivered) at which all commands that send
	// letters must wait. Letters that a detour holds back for a failing or hanging destination do not count.
	maxTransit = 2048
	// maxTransitPerKey is the number of one sender's letters in transit at which that sender's commands must wait.
	maxTransitPerKey = 1024
	// maxCountedPerKey is the most letters that one sender counts towards maxTransit, so that a fan-out delays only the
	// commands of its own key.
	maxCountedPerKey = 256
)

// transit applies backpressure to the commands that send letters. A command is checked before its commit and counted
// after it, so concurrent commands may exceed the limits. Courier.mu guards it.
type transit struct {
	// total is the sum of len(sender.inTransit) over all senders, with at most maxCountedPerKey for each.
	total int
	// freed is closed when there may be capacity again. It is nil until a command finds none.
	freed chan struct{}
}

// transitLetter stands for a letter that this process has committed, and that counts for backpressure.
type transitLetter struct {
	offset int64 // of the sending entry
	queue  string
	to     address
}

// capacitySignal returns nil if there is capacity for the letters of a new entry of key. Otherwise it returns a
// channel that is closed when there may be.
func (c *Courier) capacitySignal(key string, entry *envelope.Entry) <-chan struct{} {
	if !entry.HasMail(c.mail.View) {
		return nil
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	s := c.senders[key]
	keyIsFull := s != nil && len(s.inTransit) >= maxTransitPerKey
	if c.transit.total < maxTransit && !keyIsFull {
		return nil
	}

	if c.transit.freed == nil {
		c.transit.freed = make(chan struct{})
	}
	return c.transit.freed
}

// Busy reports whether letters that this process has committed are in transit.
func (c *Courier) Busy() bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	return c.transit.total > 0
}

// countLocked counts the letters of row as in transit. The caller holds c.mu.
func (c *Courier) countLocked(s *sender, row envelope.Row, letters []Letter) {
	before := len(s.inTransit)
	for _, letter := range letters {
		s.inTransit = append(s.inTransit, transitLetter{offset: row.Pos, queue: letter.queue(), to: letter.address()})
	}
	c.updateTotalLocked(s, before)
}

// uncountBeforeLocked stops counting the letters of s before offset. The caller holds c.mu.
func (c *Courier) uncountBeforeLocked(s *sender, offset int64) {
	before := len(s.inTransit)
	for len(s.inTransit) > 0 && s.inTransit[0].offset < offset {
		s.inTransit = s.inTransit[1:]
	}
	c.updateTotalLocked(s, before)
}

// uncountAllLocked stops counting the letters of s. The caller holds c.mu.
func (c *Courier) uncountAllLocked(s *sender) { c.uncountBeforeLocked(s, math.MaxInt64) }

// uncountDetouredLocked stops counting as in transit the letters that the detour of s has applied, or holds back for a
// destination that fails or hangs. The letters for a destination that is merely busy still count, because the keys that
// send to it must slow down. The caller holds c.mu.
func (c *Courier) uncountDetouredLocked(s *sender) {
	before := len(s.inTransit)
	s.inTransit = slices.DeleteFunc(s.inTransit, func(letter transitLetter) bool {
		if letter.offset >= s.detour.next {
			return false // The detour has not reached it.
		}

		h := s.detour.held[letter.queue]
		applied := h == nil || letter.offset < h.from
		return applied || h.backoff > 0 || c.isSilentLocked(letter.to)
	})
	c.updateTotalLocked(s, before)
}

// updateTotalLocked updates c.transit.total after a change of s.inTransit, whose previous length is the parameter
// before. It wakes the waiting commands if the change may have freed capacity. The caller holds c.mu.
func (c *Courier) updateTotalLocked(s *sender, before int) {
	t := &c.transit
	after := len(s.inTransit)
	wasFull := t.total >= maxTransit || before >= maxTransitPerKey
	t.total += min(after, maxCountedPerKey) - min(before, maxCountedPerKey)

	mayHaveCapacity := after < before && t.total < maxTransit
	if wasFull && mayHaveCapacity && t.freed != nil {
		close(t.freed)
		t.freed = nil
	}
}

// Couriers holds the couriers that deliver from one service's logs. Each has its own concurrency slots and its own
// limit on letters in transit, so that the destinations of one do not hold up another.
type Couriers []*Courier

// Committed calls [Courier.Committed] on every courier.
func (all Couriers) Committed(key string, stored envelope.Log) {
	for _, c := range all {
		c.Committed(key, stored)
	}
}

// Full reports whether a new entry of key sends letters through a courier that has too many in transit.
func (all Couriers) Full(key string, entry *envelope.Entry) bool {
	return slices.ContainsFunc(all, func(c *Courier) bool { return c.capacitySignal(key, entry) != nil })
}

// Admit waits until each courier in turn has had capacity for entry. It returns the error of ctx if that ends first.
func (all Couriers) Admit(ctx context.Context, key string, entry *envelope.Entry) error {
	for _, c := range all {
		for {
			freed := c.capacitySignal(key, entry)
			if freed == nil {
				break
			}

			select {
			case <-freed:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}
	return nil
}

// Busy reports whether any courier has letters in transit.
func (all Couriers) Busy() bool { return slices.ContainsFunc(all, (*Courier).Busy) }
