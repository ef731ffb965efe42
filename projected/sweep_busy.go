package projected

import (
	"hash/maphash"
	"time"
)

// A record is pending between its commit and its projection, so a busy store lists many keys that need no sweeper. A
// visit to such a key repeats its writer's requests and makes that writer conflict, which can take half of a quota. So a
// sweeper with the default pauses lists less often once it has met a writer: a listed record was already projected.
//
// This only changes the pause between two listings. A grace period for each key would save a little more, but a key
// can then stay unvisited for many rounds.

const (
	// busyFor is how long the store counts as busy after a visit has met a writer.
	busyFor = time.Minute
	// busyPauseFactor is how many times as long as usual the pause is meanwhile.
	busyPauseFactor = 10
	// maxListingLag is how long a listing may still show a record that the sweeper itself has projected. It is the
	// shortest pause on a busy store, so that the sweeper's work in one such round hides no writer in the next.
	maxListingLag = 8 * time.Second
)

// recordState is what a visit has found.
type recordState uint8

const (
	// recordUnknown means that the visit has read no record: its read has failed, or the key has a log.
	recordUnknown recordState = iota
	recordPending
	recordProjected
)

// busyDetector decides whether the store is busy. sweep.mu guards it.
type busyDetector[K comparable] struct {
	metWriter time.Time // when a visit last met a writer

	// projectedAt says when the sweeper has last projected any of the keys that have the same hash. A slow or lagging
	// listing yields such a key again, and a sweeper that does all projections would take itself for a writer. The
	// table has a fixed size, and a collision can only keep the pause short.
	projectedAt [512]time.Time
	seed        maphash.Seed
}

// newBusyDetector returns nil if the pauses of s must stay as they are. Share counts rounds, so longer ones would
// multiply the wait of a key whose process is gone.
func newBusyDetector[K, ID comparable](s *Sweeper[K, ID]) *busyDetector[K] {
	if !s.Every.IsZero() || s.Share != nil {
		return nil
	}
	return &busyDetector[K]{seed: maphash.MakeSeed()}
}

// noteVisit takes the result of a visit to key. listingBegan is the start of the listing that has caused the visit, or
// zero if that is unknown or the key was woken.
func (d *busyDetector[K]) noteVisit(key K, listingBegan time.Time, result visitResult) {
	if d == nil || result.found == recordUnknown {
		return
	}
	projectedAt := &d.projectedAt[maphash.Comparable(d.seed, key)%uint64(len(d.projectedAt))]

	switch {
	case result.found == recordPending && !result.noBackoff: // Even a failed projection may have cleared the marker.
		*projectedAt = time.Now()

	case result.found == recordProjected && listingBegan.Sub(*projectedAt) >= maxListingLag:
		d.metWriter = time.Now()
	}
}

// isBusy reports whether a visit has recently met a writer.
func (d *busyDetector[K]) isBusy() bool {
	return d != nil && time.Since(d.metWriter) < busyFor
}
