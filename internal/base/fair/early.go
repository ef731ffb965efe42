package fair

import (
	"math"
	"time"
)

// An operation may have to prepare before it needs its slot, as a late delivery has to write its checkpoint
// before it calls the handler. If it held the slot meanwhile, operations that have waited would be slower
// than others, and a queue could sustain itself. So such an operation starts early, without a slot, and
// asks for one when it is prepared. Just enough start early to keep the slots busy, because what they have
// prepared goes stale.
const (
	// maxEarly bounds the operations that have started early and have no slot yet.
	maxEarly = 1024
	// earlyMargin is how long before their turn these operations should be prepared.
	earlyMargin = 250 * time.Millisecond
)

// StartEarly admits an operation that has to prepare. The operation must call [Slots.Request] before it does
// what the slots limit, and is released like any other. The results are those of [Slots.Take].
//
// If enough operations have started early and a slot is free nonetheless, the operation borrows that slot.
// So preparations that hang cannot stop all others.
func (s *Slots) StartEarly() (*Slot, time.Duration) {
	if s.early >= s.Limit && s.IsYielding() {
		return nil, s.MinPatience
	}
	if s.early < s.earlyLimit() {
		s.early++
		return &Slot{began: time.Now(), early: true}, 0
	}

	slot, wait := s.Take()
	if slot != nil {
		slot.borrowed = s.borrowers.PushBack(slot)
	}
	return slot, wait
}

// reclaim takes a borrowed slot back, if there is one and MaxSlow allows it. The borrower goes on preparing, as a
// slow operation.
func (s *Slots) reclaim() bool {
	if s.borrowers.Len() == 0 || s.slow >= s.MaxSlow {
		return false
	}

	borrower, _ := s.borrowers.Front().Value.(*Slot)
	s.markSlow(borrower)
	return true
}

// earlyLimit returns how many operations may have started early: as many as the slots finish while one operation
// prepares, with a margin. It is never zero, because then no operation would measure how long preparing takes.
func (s *Slots) earlyLimit() int {
	perSlot := float64(s.preparation+earlyMargin) / float64(max(s.typical, 1))
	return int(min(math.Ceil(perSlot*float64(s.Limit)), maxEarly))
}

// Request queues an operation that has started early and is prepared. [Slots.Grant] closes the channel when
// the operation has its slot.
func (s *Slots) Request(slot *Slot) <-chan struct{} {
	s.preparation += (time.Since(slot.began) - s.preparation) / 16

	if !slot.early { // It had borrowed a slot, which may have been reclaimed since.
		s.Release(slot, false)
		slot.early = true
		s.early++
	}

	slot.granted = make(chan struct{})
	slot.request = s.requests.PushBack(slot)
	return slot.granted
}

// Withdraw takes back the request of an operation. It returns false if the request was granted.
func (s *Slots) Withdraw(slot *Slot) bool {
	if slot.request == nil {
		return false
	}
	s.requests.Remove(slot.request)
	slot.request = nil
	return true
}

// Grant gives the free and the borrowed slots to the queued requests, in order. Call it before [Slots.Take], so that no new
// operation overtakes them. If requests remain, it returns the time to wait, as Take does.
func (s *Slots) Grant() time.Duration {
	for s.requests.Len() > 0 {
		free, wait := s.ensureCapacity()
		if !free {
			free = s.reclaim()
		}
		if !free {
			return wait
		}

		slot, _ := s.requests.Remove(s.requests.Front()).(*Slot)
		slot.request = nil
		slot.early = false
		s.early--
		s.startCounting(slot)
		close(slot.granted)
	}
	return 0
}
