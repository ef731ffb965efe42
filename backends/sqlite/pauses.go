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
	// payback is the length of the pause after a timeout, as a multiple of the time that the view took.
	payback = 4
	// grace is how many timeouts of first attempts a view may have in quick succession without a pause.
	grace = 2
	// maxRest is the longest rest of a key. It bounds how long the key's view lags after it works again.
	maxRest = 10 * time.Minute
)

// pauses decides when a view that has timed out may run again. It distinguishes first attempts, which get
// Config.ViewTimeout, from the long attempts of keys that have timed out before. A timeout causes a pause
// only if other writes were waiting. There are three rules:
//
//   - A key that has used up a long attempt rests, that is, gets no attempt, for as long as it has been
//     hanging, up to maxRest. So a few keys that never recover cost almost nothing.
//   - After a long attempt of any key has timed out, the next long attempt waits for payback times its
//     length. Rests alone do not protect the writer: 120 keys that each take 5 s in ten minutes would
//     occupy it completely.
//   - A view whose first attempts keep timing out is paused for all keys. Each such timeout adds payback
//     times its length to the view's debt, which shrinks as time passes, and first attempts wait while the
//     debt exceeds maxDebt. The hanging keys are not known yet, so no rule about keys can hold them back.
//
// The last two rules are measured in free time, a clock that stands still during a timeout. Otherwise one
// kind of timeout could fill the pauses of the other. All methods are safe for concurrent use.
type pauses struct {
	maxDebt time.Duration // The debt up to which the first attempts of a view run.
	start   time.Time     // When free time was zero.

	mu            sync.Mutex                  // Guards the fields below.
	blocked       time.Duration               // The sum of the timeouts, which free time excludes.
	nextLong      time.Duration               // The free time at which a long attempt may begin.
	nextRequested time.Duration               // Replaces nextLong for an attempt that an operator has requested.
	paidOff       map[share.Key]time.Duration // For each view, the free time at which its debt is zero.
	rests         map[share.Key]rest          // The keys that have used up a long attempt.
}

// rest is the backoff of a key that has used up a long attempt, and has not succeeded since.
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

// freeTimeLocked returns the time since p.start, without the timeouts. The caller holds p.mu.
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

// timedOut records that the attempt a has timed out after took, at its own limit or at an earlier deadline
// of its context.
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

	// Without the limit, a view that ignores its context would be paused long after it works again.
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

// beginRestLocked begins the next rest of a's key. The rest has zero length if no other write has waited.
// The caller holds p.mu.
func (p *pauses) beginRestLocked(a attempt, othersWaited bool) {
	// Each call follows a whole long attempt, so forgetting the keys that are not retried bounds the map.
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

// requestRetry ends the rest of key at an operator's request. If the key still hangs, its next rest is as
// long as it would have been. The requested attempt waits only after the timeout of another requested
// attempt, so that retrying many keys at once cannot occupy the writer.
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
