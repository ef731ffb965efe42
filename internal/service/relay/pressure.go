package relay

import (
	"maps"
	"math"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// LateAfter is how much longer than the quickest one a command may wait for its commit before it is late. So
	// commands are not late merely because the store is far away.
	LateAfter = 2 * time.Second

	// The commands of a service are late if those of lateKeys different keys were, within lateWindow observations. A
	// hot key, a locked key or an occasional slow call says nothing about the store as a whole.
	lateKeys   = 8
	lateWindow = 64

	// A commit within quickMargin of the quickest shows that the store has no queue, however many keys hang.
	quickMargin = 100 * time.Millisecond
)

// Pressure knows when the commands of a service were last late, so that its deliveries can yield the store to them:
// see yield.go. It is safe for concurrent use, and the zero value is ready.
type Pressure struct {
	observations atomic.Uint64
	quickest     atomic.Pointer[time.Duration] // the shortest wait for a commit; nil before the first
	lateAt       atomic.Pointer[time.Time]     // nil if the commands have never been late

	mu       sync.Mutex
	lastLate map[string]uint64 // guarded by mu; for each key, the number of its last late observation
}

// Committed records a commit to key, and how long the first of its commands has waited for it.
func (p *Pressure) Committed(key string, waited time.Duration) {
	var delay time.Duration
	if quickest := p.quickest.Load(); quickest != nil && waited >= *quickest {
		delay = waited - *quickest
	} else {
		p.quickest.CompareAndSwap(quickest, new(waited)) // If a concurrent commit wins, its wait is short too.
	}

	switch {
	case delay >= LateAfter:
		p.Late(key)
	case delay < quickMargin:
		p.observations.Add(lateWindow) // The late commands before this one no longer count.
	default:
		p.observations.Add(1)
	}
}

// Late records a late command of key.
func (p *Pressure) Late(key string) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.lastLate == nil {
		p.lastLate = map[string]uint64{}
	}
	latest := p.observations.Add(1)
	p.lastLate[key] = latest
	maps.DeleteFunc(p.lastLate, func(_ string, number uint64) bool { return latest-number >= lateWindow })

	if len(p.lastLate) >= lateKeys {
		p.lateAt.Store(new(time.Now()))
	}
}

// Relieve opens the limiters at once. It is for a closing service, which has no commands left to yield to.
func (p *Pressure) Relieve() {
	if p.sinceLate() < openAfter {
		p.lateAt.Store(new(time.Now().Add(-openAfter)))
	}
}

// sinceLate returns the time since the commands were last late. It is the longest duration if they never were, or if
// p is nil.
func (p *Pressure) sinceLate() time.Duration {
	if p == nil || p.lateAt.Load() == nil {
		return math.MaxInt64
	}
	return time.Since(*p.lateAt.Load())
}
