package projected

import (
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/base/callctx"
	"github.com/goferry/goferry/internal/base/fair"
	"github.com/goferry/goferry/internal/base/unshare"
	"github.com/goferry/goferry/schedule"
)

// With [Sweeper].Isolate, a view whose retries all fail is taken to be down, and backs off as a whole.
const (
	// viewDownAfter is the number of retries that must fail in a row before the view backs off.
	viewDownAfter = 16
	// viewBackoffPerKey is what each failing key adds to the backoff of the view. A key waits for a random fraction
	// of that backoff, half on average. So each of n failing keys waits for n × 100 ms, and about ten keys a second
	// are retried.
	viewBackoffPerKey = 200 * time.Millisecond
	// maxViewBackoff caps the backoff of the view.
	maxViewBackoff = 10 * time.Minute
)

// keyState says where a key is in a sweep. The comment at the top of sweep.go has the transitions.
type keyState uint8

const (
	// keyIdle means that the key waits to be listed or woken. It may be in backoff.
	keyIdle keyState = iota
	// keyQueued means that the key waits in a queue for a slot.
	keyQueued
	// keyRunning means that the key is being visited or polled.
	keyRunning
)

// keyEntry is what a sweep remembers of a key. sweep.mu guards all fields.
type keyEntry struct {
	state    keyState
	woken    bool // Wake has asked for a visit that has not begun yet.
	hasMore  bool // The last visit has asked for the next, to continue a backlog: see [fair.ErrMore].
	listedIn int  // the number of the last round in which the key was listed or woken

	// unfinished says that a visit, a Provided.Call or a Wake in backoff has left the key pending since it was last
	// queued. It is set only at a store's pace: see sweep_storepace.go.
	unfinished bool

	queue    queueID    // the queue that the key waits in or has its slot from; meaningless while the key is idle
	queuedAt time.Time  // when the key began to wait
	slot     *fair.Slot // nil unless the key is running

	failures     int           // the number of failed visits since the last success
	backoff      *schedule.Run // yields the key's next delay from sweep.backoff; nil while failures is 0
	backoffUntil time.Time     // the end of the key's own backoff
	viewJitter   float64       // the fraction of the view's backoff that applies to the key

	pollPhase int             // spreads the polls of different keys over the rounds: see sweep_poll.go
	pollAfter time.Time       // No poll before this time, because the last visit's error has asked for a delay.
	stalls    []backends.Mark // the checkpoints at which the key's views were stuck when a visit last failed
}

// entryLocked returns the keyEntry of key, and adds an idle one to r.keys if there is none.
func (r *sweep[K, ID]) entryLocked(key K) *keyEntry {
	e := r.keys[key]
	if e == nil {
		e = &keyEntry{pollPhase: len(r.keys)}
		r.keys[key] = e
	}
	return e
}

// wakeLocked implements [Sweeper.Wake].
func (r *sweep[K, ID]) wakeLocked(key K) {
	if r.stopped {
		return
	}

	key = unshare.Copy(key) // The visit comes after Wake has returned.

	// Count the key as listed in this round. A listing in progress may have passed the key before the commit made it
	// pending, and forgetKeysLocked drops the keys that a listing has omitted.
	e := r.entryLocked(key)
	e.listedIn = r.rounds

	e.woken = !r.inBackoffLocked(e)
	if !e.woken {
		e.unfinished = r.storePace.pause() > 0
		return
	}

	// A running key is queued when its visit ends: see releaseLocked.
	inWrongQueue := e.state == keyQueued && e.queue != r.queueForLocked(e)
	if e.state == keyIdle || inWrongQueue {
		r.enqueueLocked(key, e)
	}
}

// forgetKeysLocked drops the keys that are no longer pending, because a [Provided.Call] or another process has
// projected them. It also updates r.failingKeys.
//
// listingComplete says that a listing has just ended without an error, so that a key which it did not yield is not
// pending. It is possible that no listing ever ends that way. So a key is also dropped if it is still idle when
// MaxBackoff has passed since the end of its backoff.
func (r *sweep[K, ID]) forgetKeysLocked(listingComplete bool) {
	r.failingKeys = 0
	for key, e := range r.keys {
		if e.failures > 0 {
			r.failingKeys++
		}

		unlisted := listingComplete && e.listedIn != r.rounds
		inUse := e.state == keyRunning || e.woken || e.hasMore
		if (unlisted && !inUse) || r.isStaleLocked(e) {
			delete(r.keys, key)
		}
	}

	r.compactQueuesLocked()
}

// isStaleLocked reports whether the key of e is still idle MaxBackoff after the end of its backoff, with no retry to come.
func (r *sweep[K, ID]) isStaleLocked(e *keyEntry) bool {
	return e.state == keyIdle && !e.awaitsRetry() && time.Since(r.backoffEndLocked(e)) > r.MaxBackoff
}

// backOffLocked counts a failed visit and starts the key's next backoff, which lasts at least retryAfter.
func (r *sweep[K, ID]) backOffLocked(e *keyEntry, retryAfter time.Duration) {
	if e.backoff == nil {
		e.backoff = r.backoff.Start()
	}
	delay, _ := e.backoff.Next(nil)
	e.backoffUntil = time.Now().Add(max(delay, retryAfter))

	e.failures++
	wasRetry := e.failures > 1
	if wasRetry && r.Isolate {
		e.viewJitter = callctx.Jitter()
		r.failedRetries++
	}
}

// resetBackoffLocked records a retry that has succeeded. That also ends the backoff of the view.
func (r *sweep[K, ID]) resetBackoffLocked(e *keyEntry) {
	e.failures = 0
	e.backoff = nil
	e.viewJitter = 0
	r.failedRetries = 0
}

// backoffEndLocked returns when the key of e may be visited again. While all retries fail, a key that has
// failed at least twice also waits for its random fraction of the view's backoff.
func (r *sweep[K, ID]) backoffEndLocked(e *keyEntry) time.Time {
	if r.failedRetries < viewDownAfter {
		return e.backoffUntil
	}

	viewBackoff := min(time.Duration(r.failingKeys)*viewBackoffPerKey, maxViewBackoff)
	return e.backoffUntil.Add(time.Duration(e.viewJitter * float64(viewBackoff)))
}

// inBackoffLocked reports whether the key of e must not be visited yet.
func (r *sweep[K, ID]) inBackoffLocked(e *keyEntry) bool {
	return time.Now().Before(r.backoffEndLocked(e))
}
