package share

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// ErrBusy means that a call was not applied, because it got no slot in time.
var ErrBusy = errors.New("the connections for single keys are busy, or blocked by slow calls")

// Key identifies what can be stuck: a key of a namespace (Kind), in one view or, if View is empty, in none.
type Key struct{ Kind, View, Key string }

const (
	// suspectTTL is how long a suspect is kept at least after its last use. Idle suspects are purged at most once
	// in that time, so one may be kept for twice as long.
	suspectTTL = time.Minute
	// maxSuspects limits the suspects of a gate. Further keys are not set apart.
	maxSuspects = 1 << 16
)

// Class determines how many of the slots of a [Gate] a call may compete for. Each class has at least one slot, and
// its slots are a subset of those of the previous class.
type Class int

const (
	// Current calls may take all slots.
	Current Class = iota
	// Backlog calls, which catch up, may take two thirds.
	Backlog
	// Apart calls, those of suspects, may take a third.
	Apart
)

// Gate admits calls to a fixed number of slots, in order of arrival, and never interrupts one. It also
// remembers the suspects: the keys that are set apart. Make one with [NewGate]. It is safe for concurrent use.
//
// A running call holds a slot of its own class and one of each class before it. All calls take them from
// the narrowest class to the widest, so waiting calls cannot deadlock, and a call that waits for a narrow
// slot holds none of the wider ones. The suspects are bounded in number and forgotten when idle, so they
// may decide only where and when a call runs, never whether its result is correct.
type Gate struct {
	slots        [Apart + 1]chan struct{} // one semaphore per class
	suspectCount atomic.Int64             // len(suspects), so that a gate without suspects needs no lock

	mu        sync.Mutex
	suspects  map[Key]suspect // guarded by mu
	lastPurge time.Time       // guarded by mu
}

type suspect struct {
	took     time.Duration // see Gate.Took
	lastUsed time.Time     // when the key was last suspected or looked up
}

// NewGate returns a gate with the given number of slots.
func NewGate(slots int) *Gate {
	g := &Gate{suspects: map[Key]suspect{}}
	for class := range g.slots {
		g.slots[class] = make(chan struct{}, max(1, slots*(3-class)/3))
	}
	return g
}

// Run runs call in a slot and returns its error, or [ErrBusy] if there is no slot within wait.
func (g *Gate) Run(ctx context.Context, class Class, wait time.Duration, call func() error) error {
	deadline := time.Now().Add(wait)
	for ; class >= Current; class-- {
		slots := g.slots[class]
		if !tryTake(slots) {
			select {
			case slots <- struct{}{}:
			case <-time.After(time.Until(deadline)):
				return ErrBusy
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		defer func() { <-slots }()
	}

	return call()
}

// tryTake takes a slot of the semaphore if one is free, without blocking.
func tryTake(slots chan struct{}) bool {
	select {
	case slots <- struct{}{}:
		return true
	default:
		return false
	}
}

// Do is [Gate.Run] for a call that concerns only key. It chooses the class: [Apart] for a suspect, and otherwise
// [Current]. If call exceeds a deadline, the key becomes a suspect until a call succeeds.
func (g *Gate) Do(ctx context.Context, key Key, wait time.Duration, call func(context.Context) error) error {
	class := Current
	if g.Suspects(key) {
		class = Apart
	}

	return g.Run(ctx, class, wait, func() error {
		err := call(ctx)
		if err == nil {
			g.Clear(key)
		} else if errors.Is(err, context.DeadlineExceeded) {
			g.Suspect(key, 0)
		}
		return err
	})
}

// Reserve takes a free slot out of the gate until release is called. It returns nil if there is none,
// or if the gate has only one.
func (g *Gate) Reserve() (release func()) {
	slots := g.slots[Current]
	if cap(slots) == 1 || !tryTake(slots) {
		return nil
	}
	return func() { <-slots }
}

// Suspect sets key apart. Call it only on evidence: the database has blamed the key, or the key has failed
// in a call of its own. took is stored for [Gate.Took]; zero keeps the earlier value.
func (g *Gate) Suspect(key Key, took time.Duration) {
	g.withSuspects(func() {
		s, known := g.suspects[key]
		if known || len(g.suspects) < maxSuspects {
			g.keepLocked(key, cmp.Or(took, s.took))
		}
	})
}

// Clear forgets that key is a suspect.
func (g *Gate) Clear(key Key) {
	if g.hasSuspects() {
		g.withSuspects(func() { delete(g.suspects, key) })
	}
}

// Suspects reports whether key is set apart.
func (g *Gate) Suspects(key Key) bool {
	_, ok := g.find(key)
	return ok
}

// Took returns the duration that [Gate.Suspect] was given for key, and zero for other keys.
func (g *Gate) Took(key Key) time.Duration {
	s, _ := g.find(key)
	return s.took
}

// Len returns the number of suspects.
func (g *Gate) Len() int {
	g.withSuspects(func() {}) // This purges the idle suspects, if that is due.
	return int(g.suspectCount.Load())
}

// hasSuspects reports whether any key is set apart, without taking the lock. g may be nil.
func (g *Gate) hasSuspects() bool { return g != nil && g.suspectCount.Load() > 0 }

// find returns the suspect with this key, and renews its time to live.
func (g *Gate) find(key Key) (s suspect, ok bool) {
	if g.hasSuspects() {
		g.withSuspects(func() {
			s, ok = g.suspects[key]
			if ok {
				g.keepLocked(key, s.took)
			}
		})
	}
	return s, ok
}

// keepLocked adds or renews a suspect. It copies the key, because even a renewal stores that in the map, and the caller's
// server may reuse its memory.
func (g *Gate) keepLocked(key Key, took time.Duration) {
	key.Key = strings.Clone(key.Key)
	g.suspects[key] = suspect{took: took, lastUsed: time.Now()}
}

// withSuspects calls f with g.mu held, so f may use g.suspects. It purges the idle suspects first, if that is due,
// and updates g.suspectCount afterwards.
func (g *Gate) withSuspects(f func()) {
	g.mu.Lock()
	defer g.mu.Unlock()

	if time.Since(g.lastPurge) >= suspectTTL {
		g.lastPurge = time.Now()
		maps.DeleteFunc(g.suspects, func(_ Key, s suspect) bool { return time.Since(s.lastUsed) >= suspectTTL })
	}

	f()
	g.suspectCount.Store(int64(len(g.suspects)))
}
