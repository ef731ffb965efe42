// Package fair limits concurrency so that work that hangs does not keep other work waiting.
package fair

import (
	"container/list"
	"errors"
	"time"
)

// ErrMore is wrapped by the error of a sweeper's visit that has made progress on a backlog. A
// sweeper that isolates keys continues it without waiting for the next scan.
var ErrMore = errors.New("more of the backlog follows")

// Slots admits Limit operations at a time. An operation that takes much longer than is typical
// stops counting, up to MaxSlow of them. If all operations slow down, as under overload, the typical
// duration rises with them and the limit holds. The caller provides the locking.
type Slots struct {
	Limit, MaxSlow int
	// MinPatience is the shortest time for which an operation counts.
	MinPatience time.Duration
	// Yielding, if it is not nil, reports whether the operations are being held back in favour of other work. More
	// operations would then only wait too. So slow ones keep their slots, and at most Limit start early.
	Yielding func() bool

	counted list.List     // of *Slot; the operations that count against Limit, the oldest first
	slow    int           // the operations that count against MaxSlow instead: the slow and the finished ones
	typical time.Duration // a moving average of the durations of successful operations

	// See early.go.
	early       int           // operations that have started early, and have no slot yet
	requests    list.List     // of *Slot; the early operations that are prepared, in order of their requests
	borrowers   list.List     // of *Slot; the counted operations that are still preparing
	preparation time.Duration // a moving average of the time that operations take to prepare
}

// Slot is an admitted operation. Until it is released it is counted, slow or finished, and it never
// becomes counted again. Before all that, it may prepare: as an early operation, or on a borrowed slot.
type Slot struct {
	began    time.Time     // when the operation began to prepare or, once it is counted, began to count
	counted  *list.Element // in Slots.counted; nil while it is early, and once it is slow or finished
	finished bool          // Slots.Finish has already added its duration to Slots.typical.

	early    bool          // It counts in Slots.early.
	request  *list.Element // in Slots.requests, or nil
	granted  chan struct{} // closed when the request is granted
	borrowed *list.Element // in Slots.borrowers, or nil
}

// Patience returns the duration after which an operation is slow.
func (s *Slots) Patience() time.Duration { return max(s.MinPatience, 4*s.typical) }

// Take returns a slot if one is free. Otherwise it returns nil and the time until the oldest operation becomes slow,
// which frees a slot. That time is 0 if only a release can free one.
func (s *Slots) Take() (*Slot, time.Duration) {
	free, wait := s.ensureCapacity()
	if !free {
		return nil, wait
	}

	slot := &Slot{}
	s.startCounting(slot)
	return slot, 0
}

// ensureCapacity reports whether one more operation may be counted. If the limit is reached and the oldest operation
// has become slow, it stops counting that one. If free is false, wait is the time that [Slots.Take] returns.
func (s *Slots) ensureCapacity() (free bool, wait time.Duration) {
	for s.counted.Len() >= s.Limit { // It repeats only if Limit was lowered.
		if s.slow >= s.MaxSlow {
			return false, 0
		}

		oldest, _ := s.counted.Front().Value.(*Slot)
		if wait := s.Patience() - time.Since(oldest.began); wait > 0 {
			return false, wait
		}
		if s.IsYielding() {
			return false, s.MinPatience
		}
		s.markSlow(oldest)
	}
	return true, 0
}

func (s *Slots) startCounting(slot *Slot) {
	slot.began = time.Now()
	slot.counted = s.counted.PushBack(slot)
}

func (s *Slots) stopCounting(slot *Slot) {
	s.counted.Remove(slot.counted)
	slot.counted = nil

	if slot.borrowed != nil {
		s.borrowers.Remove(slot.borrowed)
		slot.borrowed = nil
	}
}

// markSlow moves a counted operation to the slow ones.
func (s *Slots) markSlow(slot *Slot) {
	s.stopCounting(slot)
	s.slow++
}

// Finish stops counting an operation whose work has succeeded, and that only has to store the result. Until it is
// released, it counts against MaxSlow instead. Finish does nothing if MaxSlow is reached.
func (s *Slots) Finish(slot *Slot) {
	if slot.counted != nil && s.slow < s.MaxSlow {
		s.Release(slot, true)
		slot.finished = true
		s.slow++
	}
}

// IsYielding reports whether s.Yielding is set, and returns true.
func (s *Slots) IsYielding() bool { return s.Yielding != nil && s.Yielding() }

// Release frees slot. Only an operation that has succeeded updates the typical duration. Its duration is capped at
// [Slots.Patience], so that an outlier cannot distort the average.
func (s *Slots) Release(slot *Slot, succeeded bool) {
	if slot.early {
		s.early--
		return
	}

	if slot.counted == nil {
		s.slow--
	} else {
		s.stopCounting(slot)
	}

	if succeeded && !slot.finished {
		s.typical += (min(time.Since(slot.began), s.Patience()) - s.typical) / 16
	}
}
