package backends

import (
	"context"
	"time"
)

// Refusal records the permanent failures of a projection, for a record or a skipped entry. It is
// stored so that any process can eventually park the key, and operators can see why.
type Refusal struct {
	// Since is the time of the first failure, to the millisecond.
	Since time.Time
	// Tries is the number of failures.
	Tries int
	// Cause is the beginning of the last error's text.
	Cause string
	// Parked means that sweepers no longer retry it. Retries resume when an operator unparks it or,
	// for a record, after a commit.
	Parked bool
}

// Reopened returns r as it is after a commit: not parked. It is for store implementations.
func (r *Refusal) Reopened() *Refusal {
	if r == nil || !r.Parked {
		return r
	}
	again := *r
	again.Parked = false
	return &again
}

// Parked is a key that sweepers no longer retry, with the reason.
type Parked[K comparable] struct {
	Key K
	Refusal
}

// Parker is implemented by a [Store] that records permanent projection failures, so that a pipeline
// can park records: see projected.ProjectedWrite.Parking.
type Parker[K comparable, B any] interface {
	// Refuse stores next as the record's [Refusal]; the zero Refusal clears it. It fails with
	// [ErrConflict] unless the store still holds record and record is pending. The record gets a
	// new fence and stays pending.
	//
	// A parked record is pending, but [Store].PendingKeys omits it. A commit unparks it and keeps
	// the rest of the Refusal. A projection clears the Refusal.
	Refuse(ctx context.Context, key K, record Record[B], next Refusal) error

	// Lag returns how far the view is behind, and how many records are parked.
	Lag(ctx context.Context) (Lag, error)
}

// Reopen returns the parked entries of left, unparked and reset as if they had just been skipped.
// It is for store implementations.
func Reopen(left []Left) (again []Left) {
	for _, l := range left {
		if l.Parked {
			again = append(again, Left{l.Pos, Refusal{Since: time.Now(), Cause: l.Cause}})
		}
	}
	return again
}
