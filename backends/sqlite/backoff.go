package sqlite

import (
	"errors"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/goferry/goferry/internal/store/share"
)

var (
	errViewBackoff = errors.New("the view has timed out while other writes waited, and is retried later")
	errKeyBackoff  = errors.New("the view keeps timing out for this key, and is retried within ten minutes or on request")
)

const (
	// backoffFactor is the length of a view's backoff after a timeout, as a multiple of the time that the view took.
	backoffFactor = 4
	// toleratedTimeouts is how many first attempts (see backoffs) of a view may time out in quick succession without a backoff.
	toleratedTimeouts = 2
	// maxKeyBackoff is the longest that a hanging key goes without an attempt. It bounds how long the key's view
	// stays behind once the cause of the hang is gone.
	maxKeyBackoff = 10 * time.Minute
)

// backoffs decides when a transactional view that has timed out may run again. An attempt is one run of a view for a key.
// A first attempt is limited to Config.ViewTimeout. A key that has timed out before gets a long attempt instead, with
// five times that limit. A timeout causes a backoff only if other writes were waiting. There are three rules. The first is
// the key's backoff, and the other two are the view's backoff:
//
//   - A key that has used up a long attempt gets no attempt for as long as it has been hanging, up to
//     maxKeyBackoff. So a few keys that never recover cost almost nothing.
//   - After a long attempt has timed out, the next long attempt, of any key and view, waits for the failed attempt's
//     length times backoffFactor. The keys' backoffs alone are not enough: 120 keys that each hang for 5 s once
//     every ten minutes would occupy the writing connection all the time.
//   - A view whose first attempts keep timing out backs off for all keys. Each such timeout adds its length
//     times backoffFactor to the view's debt, which shrinks as time passes. First attempts wait while the debt
//     exceeds maxDebt. This rule covers the whole view, because a key is not known to hang until its first
//     attempt has timed out.
//
// The view's backoff is measured in free time: the elapsed time minus the time spent in attempts that timed out.
// Otherwise first attempts that time out could fill the gaps between long attempts, and vice versa, leaving no time
// for other writes. All methods are safe for concurrent use.
type backoffs struct {
	maxDebt time.Duration // A view whose debt exceeds this gets no first attempts.
	start   time.Time     // When free time was zero.

	mu            sync.Mutex                  // Guards the fields below.
	blocked       time.Duration               // The time in timed-out attempts, which free time excludes.
	nextLong      time.Duration               // The free time at which a long attempt may begin.
	nextRequested time.Duration               // Replaces nextLong for an attempt that an operator has requested.
	paidOff       map[share.Key]time.Duration // For each view, the free time at which its debt is zero.
	keys          map[share.Key]keyBackoff    // The keys that have used up a long attempt.
}

// keyBackoff is the backoff of a key whose view has timed out even with the longer time limit (see attempt.long), and has
// not succeeded since.
type keyBackoff struct {
	since     time.Time // When the first such attempt began.
	until     time.Time // When the key may run again.
	requested bool      // An operator has asked for the next attempt.
}

// newBackoffs returns the backoffs for a DB with this Config.ViewTimeout.
func newBackoffs(viewTimeout time.Duration) *backoffs {
	return &backoffs{
		maxDebt: toleratedTimeouts * backoffFactor * viewTimeout,
		start:   time.Now(),
		paidOff: map[share.Key]time.Duration{},
		keys:    map[share.Key]keyBackoff{},
	}
}

// viewOf returns the map key that all keys of the same kind and view share.
func viewOf(key share.Key) share.Key { return share.Key{Kind: key.Kind, View: key.View} }

// copyOf returns key for an assignment to backoffs.keys, which outlives the call. The caller's server may reuse the memory
// of the original.
func copyOf(key share.Key) share.Key {
	key.Key = strings.Clone(key.Key)
	return key
}

// freeTimeLocked returns the time since b.start, minus the time in timed-out attempts. The caller holds b.mu.
func (b *backoffs) freeTimeLocked() time.Duration { return time.Since(b.start) - b.blocked }

// check returns nil if the attempt a may begin now, and otherwise the reason why it has to wait.
func (b *backoffs) check(a attempt) error {
	b.mu.Lock()
	defer b.mu.Unlock()

	now := b.freeTimeLocked()
	nextLong := b.nextLong
	if b.keys[a.key].requested {
		nextLong = b.nextRequested
	}
	debt := b.paidOff[viewOf(a.key)] - now

	switch {
	case time.Now().Before(b.keys[a.key].until):
		return errKeyBackoff
	case a.long && now < nextLong:
		return errViewBackoff
	case !a.long && debt > b.maxDebt:
		return errViewBackoff
	}
	return nil
}

// timedOut records that the attempt a has timed out, either at a.limit or at an earlier deadline of its context. The
// parameter took is how long the attempt ran.
func (b *backoffs) timedOut(a attempt, took time.Duration, othersWaited bool) {
	b.mu.Lock()
	defer b.mu.Unlock()

	requested := b.keys[a.key].requested
	if a.long && took >= a.limit {
		b.beginKeyBackoffLocked(a, othersWaited)
	}
	if !othersWaited {
		return
	}

	// A view that ignores its context can run far beyond a.limit. The view's backoff is a multiple of took, so without
	// this cap it would last long after the view works again.
	took = min(took, a.limit)
	b.blocked += took

	now := b.freeTimeLocked()
	if a.long {
		b.nextLong = now + backoffFactor*took
		if requested {
			b.nextRequested = b.nextLong
		}
		return
	}

	view := viewOf(a.key)
	b.paidOff[view] = max(now, b.paidOff[view]) + backoffFactor*took
}

// beginKeyBackoffLocked begins the next backoff of a.key. The backoff has zero length if no other write has waited.
// The caller holds b.mu.
func (b *backoffs) beginKeyBackoffLocked(a attempt, othersWaited bool) {
	// Forget the keys whose backoff ended more than maxKeyBackoff ago. That bounds the map, because it grows slowly:
	// this method adds at most one key, and runs only after an attempt has used up its whole time limit.
	now := time.Now()
	maps.DeleteFunc(b.keys, func(_ share.Key, backoff keyBackoff) bool { return now.Sub(backoff.until) > maxKeyBackoff })

	backoff, known := b.keys[a.key]
	if !known {
		backoff.since = now.Add(-a.limit)
	}

	backoff.until = now
	backoff.requested = false
	if othersWaited {
		backoff.until = now.Add(min(now.Sub(backoff.since), maxKeyBackoff))
	}
	b.keys[copyOf(a.key)] = backoff
}

// succeeded records that the view of key works. If key was hanging, the other keys of the view probably
// hung for the same cause, so their backoffs end too.
func (b *backoffs) succeeded(key share.Key) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if _, wasHanging := b.keys[key]; !wasHanging {
		return
	}
	delete(b.keys, key)

	for other := range b.keys {
		if viewOf(other) == viewOf(key) {
			b.endKeyBackoffLocked(other)
		}
	}
}

// requestRetry lets a hanging key run again at an operator's request, by ending the key's backoff. If the key still hangs,
// its next backoff is as long as it would have been without the request. The requested attempt ignores the view's backoff
// after an ordinary timeout. It does wait after the timeout of another requested attempt, so that retrying many keys at
// once cannot occupy the writing connection.
func (b *backoffs) requestRetry(key share.Key) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if backoff, known := b.keys[key]; known {
		b.keys[copyOf(key)] = keyBackoff{since: backoff.since, until: time.Now(), requested: true}
	}
}

// endKeyBackoffLocked lets key run again, but remembers since when it has been hanging. The caller holds b.mu.
func (b *backoffs) endKeyBackoffLocked(key share.Key) {
	if backoff, known := b.keys[key]; known {
		backoff.until = time.Now()
		b.keys[key] = backoff
	}
}
