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
	// payback is how many times its own length a timeout leaves the writer to others.
	payback = 4
	// grace is how many first timeouts a view may owe before it is paused.
	grace = 2
	// maxRest bounds how long a key's view lags after it works again.
	maxRest = 10 * time.Minute
)

// pauses decides when a view that has timed out may run again. Only a timeout that other writes have
// waited for causes a pause. There are three rules:
//
//   - A key that has used up a long attempt rests for as long as it has been hanging, up to maxRest. So a
//     few keys that never recover cost almost nothing.
//   - After any long attempt has timed out, the next waits for payback times its length. Rests alone do
//     not protect the writer: 120 keys that each take 5 s in ten minutes would occupy it completely.
//   - A view whose first attempts keep timing out is paused for all keys, at the same rate. These keys
//     are not known yet, so no rule about keys can hold them back.
//
// The last two are measured in free time, which stands still during a timeout. Otherwise one kind of
// timeout could fill the pauses of the other. It is safe for concurrent use.
type pauses struct {
	credit time.Duration // The debt up to which a view runs.
	start  time.Time

	mu            sync.Mutex
	blocked       time.Duration               // guarded by mu; the sum of the timeouts
	nextLong      time.Duration               // guarded by mu; the free time at which a long attempt may begin
	nextRequested time.Duration               // guarded by mu; the same for an attempt that an operator has requested
	paidOff       map[share.Key]time.Duration // guarded by mu; by view, the free time at which its debt is paid
	rests         map[share.Key]rest          // guarded by mu
}

// rest belongs to a key that has been hanging since a long attempt.
type rest struct {
	since, until time.Time
	requested    bool // An operator has asked for the next attempt.
}

func newPauses(viewTimeout time.Duration) *pauses {
	return &pauses{
		credit:  grace * payback * viewTimeout,
		start:   time.Now(),
		paidOff: map[share.Key]time.Duration{},
		rests:   map[share.Key]rest{},
	}
}

func viewOf(key share.Key) share.Key { return share.Key{Kind: key.Kind, View: key.View} }

func (p *pauses) freeTimeLocked() time.Duration { return time.Since(p.start) - p.blocked }

// check returns why a must not begin now.
func (p *pauses) check(a attempt) error {
	p.mu.Lock()
	defer p.mu.Unlock()

	now := p.freeTimeLocked()
	nextLong := p.nextLong
	if p.rests[a.key].requested {
		nextLong = p.nextRequested
	}

	switch {
	case time.Now().Before(p.rests[a.key].until):
		return errKeyRests
	case a.long && now < nextLong:
		return errViewPaused
	case !a.long && p.paidOff[viewOf(a.key)]-now > p.credit:
		return errViewPaused
	}
	return nil
}

// timedOut notes that a has ended with a timeout, its own or an earlier one of its context.
func (p *pauses) timedOut(a attempt, took time.Duration, othersWaited bool) {
	p.mu.Lock()
	defer p.mu.Unlock()

	requested := p.rests[a.key].requested
	if a.long && took >= a.limit {
		p.restLocked(a, othersWaited)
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

// restLocked begins the next rest of a's key. It is empty if no other write has waited.
func (p *pauses) restLocked(a attempt, othersWaited bool) {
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

// succeeded notes that the view of key works. If key was hanging, the other keys of the view probably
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

// endRest lets key run again at an operator's request. If it still hangs, its next rest is as long as it
// would have been. It waits only after the timeout of another requested attempt, so that retrying many
// keys at once cannot occupy the writer.
func (p *pauses) endRest(key share.Key) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if r, known := p.rests[key]; known {
		p.rests[key] = rest{since: r.since, until: time.Now(), requested: true}
	}
}

func (p *pauses) endRestLocked(key share.Key) {
	if r, known := p.rests[key]; known {
		r.until = time.Now()
		p.rests[key] = r
	}
}
