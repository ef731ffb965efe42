package share

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"
)

var (
	// ErrBusy means that a call was not applied, because it got no slot in time.
	ErrBusy = errors.New("the connections for single keys are busy, or blocked by slow calls")
	// ErrPreempted is the cause with which a [Gate] cancels a slow call whose slot others need.
	ErrPreempted = errors.New("the call was slow, and other keys needed its connection")
)

// Key identifies what can be stuck: a key of a kind, in one view or in none.
type Key struct{ Kind, View, Key string }

const (
	// A suspect is forgotten after between one and two of these without a call.
	memory      = time.Minute
	maxSuspects = 1 << 16
	// For this long after a preemption more stuck keys are likely, so calls get an eighth of the time.
	alert = 2 * time.Second
	// For this long a success shows that not all keys are stuck.
	evidence = 10 * time.Second
)

// Gate limits the calls that keys make alone. It admits them shortest first, by the duration of each
// key's last call, and confines slow keys to a share of the slots. Make one with [NewGate]. It is safe
// for concurrent use.
type Gate struct {
	share int
	slow  time.Duration
	known atomic.Int64 // len(suspects)

	mu                sync.Mutex // Guards all that follows.
	slots             int
	running, waiting  []*pass // waiting is ordered by last, then by arrival.
	suspects          map[Key]suspect
	succeeded         map[Key]time.Time // The last success of each view.
	typical           average
	timer             *time.Timer
	preempted, purged time.Time // The last preemption, and the last purge of suspects.
	quick, rested     time.Time // The end of the last quick success, and of the last slow call.
}

type suspect struct {
	took time.Duration // Zero if the key has only failed.
	seen time.Time
}

// pass is a call that waits or runs.
type pass struct {
	key       Key
	last      time.Duration // How long the key's last call took, if that was slow.
	since     time.Time     // When it arrived or, once it runs, began.
	admitted  chan error
	cancel    context.CancelCauseFunc
	preempted bool
}

// NewGate returns a gate with so many slots, of which slow keys get a third, and at least one. A call
// is slow if it takes longer than slow, and much longer than the others.
func NewGate(slots int, slow time.Duration) *Gate {
	return &Gate{slots: slots, share: max(1, slots/3), slow: slow, suspects: map[Key]suspect{}, succeeded: map[Key]time.Time{}}
}

// Do runs call in a slot and returns its error, or [ErrBusy] if there is no slot within wait.
//
// If call is slow while others wait, its context may be cancelled with the cause [ErrPreempted]. call
// should then return that cause if it has certainly applied nothing, and is run again later. What must
// not be interrupted, such as a commit, uses ctx instead.
func (g *Gate) Do(ctx context.Context, key Key, wait time.Duration, call func(context.Context) error) error {
	for deadline := time.Now().Add(wait); ; {
		if err := g.once(ctx, key, deadline, call); !errors.Is(err, ErrPreempted) {
			return err
		}
		if time.Until(deadline) <= 0 {
			return ErrBusy
		}
	}
}

func (g *Gate) once(ctx context.Context, key Key, deadline time.Time, call func(context.Context) error) (err error) {
	inner, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	p := &pass{key: key, since: time.Now(), admitted: make(chan error, 1), cancel: cancel}
	g.arrive(p)
	err = ErrBusy // Also what leave sees after a panic.
	defer func() { g.leave(p, err, ctx.Err() != nil) }()
	if refused := p.await(ctx, deadline); refused != nil {
		return refused
	}
	return call(inner)
}

func (p *pass) await(ctx context.Context, deadline time.Time) error {
	if len(p.admitted) > 0 {
		return <-p.admitted
	}
	select {
	case err := <-p.admitted:
		return err
	case <-time.After(time.Until(deadline)):
		return ErrBusy
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (g *Gate) arrive(p *pass) {
	g.mu.Lock()
	defer g.mu.Unlock()
	p.last = g.suspects[p.key].took
	g.waiting = slices.Insert(g.waiting, g.after(p.last), p)
	g.schedule()
}

// leave frees the place of p, and judges its key if it has run.
func (g *Gate) leave(p *pass, err error, abandoned bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	defer g.schedule()
	i := slices.Index(g.running, p)
	if i < 0 {
		g.waiting = slices.DeleteFunc(g.waiting, func(other *pass) bool { return other == p })
		return
	}
	g.running = slices.Delete(g.running, i, i+1)
	took := time.Since(p.since)
	switch {
	case took >= g.limit() && err == nil && p.last == 0: // One slow success may be chance.
		g.remember(p.key, took/4)
	case took >= g.limit() || p.preempted && err != nil:
		g.remember(p.key, took)
		g.rested = time.Now()
	case err == nil:
		g.quick = time.Now()
		g.forget(p.key)
	}
	if err == nil {
		g.typical.add(took)
		g.succeeded[p.key.view()] = time.Now()
	} else if took >= g.slow && !p.preempted && !abandoned && time.Since(g.succeeded[p.key.view()]) > evidence {
		g.shed(p.key.view())
	}
}

func (k Key) view() Key { return Key{Kind: k.Kind, View: k.View} }

// shed rejects the calls that wait for a view that seems to be blocked for all keys. Otherwise each
// would take its turn to wait for the same lock. It spares new arrivals, which may be healthy.
func (g *Gate) shed(blocked Key) {
	g.waiting = slices.DeleteFunc(g.waiting, func(p *pass) bool {
		doomed := p.key.view() == blocked && (p.last > 0 || time.Since(p.since) > 4*g.slow)
		if doomed {
			p.admitted <- ErrBusy
		}
		return doomed
	})
}

// limit returns how long a call may take without being slow.
func (g *Gate) limit() time.Duration {
	if time.Since(g.preempted) < alert {
		return g.typical.limit(g.slow / 8)
	}
	return g.typical.limit(g.slow)
}

// schedule admits the calls that fit. If one is left waiting, it checks again soon.
func (g *Gate) schedule() {
	for len(g.waiting) > 0 {
		// Quick keys go first, but must not starve the others. The best of those is due once the
		// share has rested for as long as that call may take.
		i := g.after(0)
		due := i < len(g.waiting) && min(time.Since(g.waiting[i].since), time.Since(g.rested)) >= 4*g.waiting[i].last
		if !(due && g.admit(i)) && !g.admit(0) {
			if g.timer == nil {
				g.timer = time.AfterFunc(g.slow/8, g.tick)
			}
			return
		}
	}
}

// after returns the index of the first waiting call whose key last took longer than last.
func (g *Gate) after(last time.Duration) int {
	return sort.Search(len(g.waiting), func(i int) bool { return g.waiting[i].last > last })
}

// admit starts a waiting call if it fits, and otherwise makes room for it.
func (g *Gate) admit(i int) bool {
	next, limit := g.waiting[i], g.limit()
	var slow []*pass
	for _, p := range g.running {
		if p.last >= limit || time.Since(p.since) >= limit {
			slow = append(slow, p)
		}
	}
	if len(g.running) >= g.slots || next.last >= limit && len(slow) >= g.share {
		g.preempt(slow, next, limit)
		return false
	}
	g.waiting, g.running = slices.Delete(g.waiting, i, i+1), append(g.running, next)
	next.since = time.Now()
	next.admitted <- nil
	return true
}

func (g *Gate) tick() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.timer = nil
	g.schedule()
}

// preempt cancels slow calls for next. The oldest keep the share against quick keys, so a view that
// is slow for all keys makes progress. Within the share, a call yields to the next key once it has
// taken four times as long as that did. So a key that was slow by chance does not wait for all
// that hang, and one that needs more time gets it eventually.
func (g *Gate) preempt(slow []*pass, next *pass, limit time.Duration) {
	for i, p := range slow {
		took := time.Since(p.since)
		yields := i >= g.share
		if next.last >= limit {
			yields = time.Since(g.quick) < evidence && took >= 4*max(limit, next.last)
		}
		if yields && !p.preempted {
			p.preempted, g.preempted = true, time.Now()
			p.cancel(ErrPreempted)
		}
	}
}

// Reserve takes a free slot out of the gate until release is called. It returns nil if there is none,
// or if it is the last.
func (g *Gate) Reserve() (release func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.running) >= g.slots || g.slots == 1 {
		return nil
	}
	g.slots--
	return func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.slots++
		g.schedule()
	}
}

func (g *Gate) hasSuspects() bool { return g != nil && g.known.Load() > 0 }

// Suspects reports whether key has been slow or has failed, and has not had a quick success since.
func (g *Gate) Suspects(key Key) bool {
	if !g.hasSuspects() {
		return false
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.purge()
	_, ok := g.suspects[key]
	return ok
}

// Clear forgets that key is a suspect.
func (g *Gate) Clear(key Key) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.forget(key)
}

func (g *Gate) forget(key Key) {
	delete(g.suspects, key)
	g.known.Store(int64(len(g.suspects)))
}

// Suspect makes key run alone. took is how long its call took, or zero if that says nothing about the key.
func (g *Gate) Suspect(key Key, took time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.remember(key, cmp.Or(took, g.suspects[key].took))
}

// Took returns how long the last call of a suspect took, and zero for other keys.
func (g *Gate) Took(key Key) time.Duration {
	if !g.hasSuspects() {
		return 0
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.suspects[key].took
}

func (g *Gate) remember(key Key, took time.Duration) {
	g.purge()
	if _, ok := g.suspects[key]; ok || len(g.suspects) < maxSuspects {
		g.suspects[key] = suspect{took, time.Now()}
		g.known.Store(int64(len(g.suspects)))
	}
}

func (g *Gate) purge() {
	if time.Since(g.purged) >= memory {
		g.purged = time.Now()
		maps.DeleteFunc(g.suspects, func(_ Key, s suspect) bool { return time.Since(s.seen) >= memory })
		g.known.Store(int64(len(g.suspects)))
	}
}
