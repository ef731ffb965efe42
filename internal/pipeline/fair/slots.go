// Package fair limits concurrency so that work that hangs does not keep other work waiting.
package fair

import (
	"container/list"
	"context"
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

	counted list.List // of *Slot, the oldest first
	slow    int
	typical time.Duration // a moving average of the successful operations

	// See early.go.
	early       int           // operations that have started early, and have no slot yet
	requests    list.List     // of *Slot; those of them that are prepared, the first one first
	borrowers   list.List     // of *Slot; the counted operations that are still preparing
	preparation time.Duration // a moving average of the time until they were
}

// Slot is an admitted operation. Until it is released it is counted, slow or finished, and it never
// becomes counted again. Before all that, it may prepare: as an early operation, or on a borrowed slot.
type Slot struct {
	began    time.Time
	counted  *list.Element // nil once it is slow or finished
	finished bool

	early    bool
	request  *list.Element // in Slots.requests, or nil
	granted  chan struct{}
	borrowed *list.Element // in Slots.borrowers, or nil
}

// Patience returns the duration after which an operation is slow.
func (s *Slots) Patience() time.Duration { return max(s.MinPatience, 4*s.typical) }

// Take returns a slot, or nil and the time after which one is free even without a release. That
// time is 0 if only a release can free one.
func (s *Slots) Take() (*Slot, time.Duration) {
	free, wait := s.makeRoom()
	if !free {
		return nil, wait
	}
	slot := &Slot{}
	s.count(slot)
	return slot, 0
}

// makeRoom reports whether one more operation may be counted, if necessary in place of a slow one.
// Otherwise wait is that of [Slots.Take].
func (s *Slots) makeRoom() (free bool, wait time.Duration) {
	if s.counted.Len() >= s.Limit {
		if s.slow >= s.MaxSlow {
			return false, 0
		}
		oldest, _ := s.counted.Front().Value.(*Slot)
		if wait := s.Patience() - time.Since(oldest.began); wait > 0 {
			return false, wait
		}
		s.markSlow(oldest)
	}
	return true, 0
}

func (s *Slots) count(slot *Slot) {
	slot.began = time.Now()
	slot.counted = s.counted.PushBack(slot)
}

func (s *Slots) uncount(slot *Slot) {
	s.counted.Remove(slot.counted)
	slot.counted = nil

	if slot.borrowed != nil {
		s.borrowers.Remove(slot.borrowed)
		slot.borrowed = nil
	}
}

// markSlow moves a counted operation to the slow ones.
func (s *Slots) markSlow(slot *Slot) {
	s.uncount(slot)
	s.slow++
}

// Finish stops counting an operation that has succeeded, and only has to store that. It must still
// be released.
func (s *Slots) Finish(slot *Slot) {
	if slot.counted != nil && s.slow < s.MaxSlow {
		s.Release(slot, true)
		slot.finished = true
		s.slow++
	}
}

// FinishKey is the key of a context value of type func(), which calls [Slots.Finish] for the
// operation that has the context.
type FinishKey struct{}

// Finishing calls the function of [FinishKey], if ctx has one.
func Finishing(ctx context.Context) {
	if finish, ok := ctx.Value(FinishKey{}).(func()); ok {
		finish()
	}
}

// Release frees slot. Only operations that succeeded say how long one takes, and an outlier counts
// no more than one that was just slow.
func (s *Slots) Release(slot *Slot, succeeded bool) {
	if slot.early {
		s.early--
		return
	}
	if slot.counted == nil {
		s.slow--
	} else {
		s.uncount(slot)
	}
	if succeeded && !slot.finished {
		s.typical += (min(time.Since(slot.began), s.Patience()) - s.typical) / 16
	}
}
