package sqlite

import (
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/goferry/goferry/internal/stable/share"
)

var (
	errViewPaused = errors.New("the view has timed out while other writes waited, and is retried later")
	errKeyRests   = errors.New("the view keeps timing out for this key, and is retried within ten minutes or on request")
)

const (
	// payback is how long a view must pause after a timeout, as a multiple of the time that the view took.
	payback = 4
	// grace is how many first attempts (see pauses) of a view may time out in quick succession without a pause.
	grace = 2
	// maxRest is the longest that a hanging key goes without an attempt (see rest). It bounds how long the key's view
	// stays behind once the cause of the hang is gone.
	maxRest = 10 * time.Minute
)

// pauses decides when a transactional view that has timed out may run again. An attempt is one run of a view for a key.
// A first attempt is limited to Config.ViewTimeout. A key that has timed out before gets a long attempt instead, with
// five times that limit. A timeout causes a pause only if other writes were waiting. There are three rules:
//
//   - A key that has used up a long attempt rests, that is, gets no attempt, for as long as it has been
//     hanging, up to maxRest. So a few keys that never recover cost almost nothing.
//   - After a long attempt of any key has timed out, the next one waits for the failed attempt's length times
//     payback. Rests alone are not enough: 120 keys that each hang for 5 s once every ten minutes would
//     occupy the writing connection all the time.
//   - A view whose first attempts keep timing out is paused for all keys. Each such timeout adds its length
//     times payback to the view's debt, which shrinks as time passes. First attempts wait while the debt
//     exceeds maxDebt. This rule covers the whole view, because a key is not known to hang until its first
//     attempt has timed out.
//
// The last two rules are measured in free time: the elapsed time minus the time spent in attempts that timed out.
// Otherwise first attempts that time out could fill the pauses between long attempts, and vice versa, leaving no time
// for other writes. All methods are safe for concurrent use.
type pauses struct {
	maxDebt time.Duration // A view whose debt exceeds this gets no first attempts.
	start   time.Time     // When free time was zero.

	mu            sync.Mutex                  // Guards the fields below.
	blocked       time.Duration               // The time in timed-out attempts, which free time excludes.
	nextLong      time.Duration               // The free time at which a long attempt may begin.
	nextRequested time.Duration               // Replaces nextLong for an attempt that an operator has requested.
	paidOff       map[share.Key]time.Duration // For each view, the free time at which its debt is zero.
	rests         map[share.Key]rest          // The keys that have used up a long attempt.
}

// rest is the backoff of a key whose view has timed out even with the longer time limit (see attempt.long), and has not
// succeeded since.
type rest struct {
	since     time.Time // When the first such attempt began.
	until     time.Time // When the key may run again.
	requested bool      // An operator has asked for the next attempt.
}

// newPauses returns the pauses for a DB with this Config.ViewTimeout.
func newPauses(viewTimeout time.Duration) *pauses {
	return &pauses{
		maxDebt: grace * payback * viewTimeout,
		start:   time.Now(),
		paidOff: map[share.Key]time.Duration{},
		rests:   map[share.Key]rest{},
	}
}

// viewOf returns the map key that all keys of the same kind and view share.
func viewOf(key share.Key) share.Key { return share.Key{Kind: key.Kind, View: key.View} }

// freeTimeLocked returns the time since p.start, minus the time in timed-out attempts. The caller holds p.mu.
func (p *pauses) freeTimeLocked() time.Duration { return time.Since(p.start) - p.blocked }

// check returns nil if the attempt a may begin now, and otherwise the reason why it has to wait.
func (p *pauses) check(a attempt) error {
	p.mu.Lock()
	defer p.mu.Unlock()

	now := p.freeTimeLocked()
	nextLong := p.nextLong
	if p.rests[a.key].requested {
		nextLong = p.nextRequested
	}
	debt := p.paidOff[viewOf(a.key)] - now

	switch {
	case time.Now().Before(p.rests[a.key].until):
		return errKeyRests
	case a.long && now < nextLong:
		return errViewPaused
	case !a.long && debt > p.maxDebt:
		return errViewPaused
	}
	return nil
}

// timedOut records that the attempt a has timed out, either at a.limit or at an earlier deadline of its context. The
// parameter took is how long the attempt ran.
func (p *pauses) timedOut(a attempt, took time.Duration, othersWaited bool) {
	p.mu.Lock()
	defer p.mu.Unlock()

	requested := p.rests[a.key].requested
	if a.long && took >= a.limit {
		p.beginRestLocked(a, othersWaited)
	}
	if !othersWaited {
		return
	}

	// A view that ignores its context can run far beyond a.limit. The pause is a multiple of took, so without this cap
	// the view would stay paused long after it works again.
	took = min(took, a.limit)
	p.blocked += took

	now := p.freeTimeLocked()
	if a.long {
		p.nextLong = now + payback*took
		if requested {
			p.nextRequested = p.nextLong
		}
		return
	}

	view := viewOf(a.key)
	p.paidOff[view] = max(now, p.paidOff[view]) + payback*took
}

// beginRestLocked begins the next rest of a.key, a time in which the key gets no attempt. The rest has zero length if
// no other write has waited. The caller holds p.mu.
func (p *pauses) beginRestLocked(a attempt, othersWaited bool) {
	// Forget the keys whose rest ended more than maxRest ago. That bounds the map, because it grows slowly:
	// beginRestLocked adds at most one key, and runs only after an attempt has used up its whole time limit.
	now := time.Now()
	maps.DeleteFunc(p.rests, func(_ share.Key, r rest) bool { return now.Sub(r.until) > maxRest })

	r, known := p.rests[a.key]
	if !known {
		r.since = now.Add(-a.limit)
	}

	r.until = now
	r.requested = false
	if othersWaited {
		r.until = now.Add(min(now.Sub(r.since), maxRest))
	}
	p.rests[a.key] = r
}

// succeeded records that the view of key works. If key was hanging, the other keys of the view probably
// hung for the same cause, so their rests end too.
func (p *pauses) succeeded(key share.Key) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if _, wasHanging := p.rests[key]; !wasHanging {
		return
	}
	delete(p.rests, key)

	for other := range p.rests {
		if viewOf(other) == viewOf(key) {
			p.endRestLocked(other)
		}
	}
}

// requestRetry lets a hanging key run again at an operator's request, by ending its rest. If the key still hangs, its
// next rest is as long as it would have been without the request. The requested attempt ignores the pause that follows
// an ordinary timeout. It does wait after the timeout of another requested attempt, so that retrying many keys at once
// cannot occupy the writing connection.
func (p *pauses) requestRetry(key share.Key) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if r, known := p.rests[key]; known {
		p.rests[key] = rest{since: r.since, until: time.Now(), requested: true}
	}
}

// endRestLocked lets key run again, but remembers since when it has been hanging. The caller holds p.mu.
func (p *pauses) endRestLocked(key share.Key) {
	if r, known := p.rests[key]; known {
		r.until = time.Now()
		p.rests[key] = r
	}
}
