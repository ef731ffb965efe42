package projected

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/pipeline/fair"
	"github.com/goferry/goferry/internal/pipeline/pace"
	"github.com/goferry/goferry/schedule"
)

// leastPause is the shortest pause between two listings, in case Every has shorter ones.
const leastPause = 50 * time.Millisecond

// everySecond replaces an Every that has no pauses.
var everySecond = schedule.Spaced(time.Second).Jittered()

// Run sweeps until ctx ends. Then it waits until the listing and the visits that are under way
// return, and returns the error of ctx. It must not be called again before it has returned. It
// panics if Concurrency or a duration is negative, and names the field, and if there is a Park and
// the store does not support parking.
func (s *Sweeper[K, ID]) Run(ctx context.Context) error {
	r := s.start(ctx)
	s.current.Store(r)
	defer s.current.Store(nil)
	err := schedule.Sleep(ctx, 0)
	for err == nil {
		pause := r.round()
		r.reporting(func() { err = schedule.Sleep(ctx, pause) })
	}
	r.mu.Lock() // A concurrent Wake has started its visit by now, or will start none.
	r.stopped = true
	r.mu.Unlock()
	r.reporting(r.visits.Wait)
	return err
}

// sweep is the state of one Run: which keys are pending, which wait for a visit, and which back off. All of
// it can be rebuilt from a listing, so dropping an entry costs at most an extra or a later visit.
//
// A key is in running exactly while its entry has a slot, and only a key without one is started, so a sweep
// never visits a key twice at once. The entry of a running key stays in keys until the visit ends. No visit
// starts once ctx has ended, which lets Run wait for all of them.
type sweep[K, ID comparable] struct {
	Sweeper[K, ID] // A copy, with the defaults filled in.
	ctx            context.Context
	backoff        schedule.Schedule
	every          *schedule.Run
	patience       time.Duration // how long the next listing may go without yielding a key
	pace           *pace.Pace
	visits         sync.WaitGroup
	wiring         wiring
	startsEarly    bool // see sweep_early.go

	mu      sync.Mutex
	keys    map[K]*entry    // guarded by mu; from the listing of a key until it is known not to be pending
	shares  [3]share[K]     // guarded by mu; those of keys that wait for a visit
	running map[K]time.Time // guarded by mu; the keys that are being visited, and since when
	rounds  int             // guarded by mu; the number of listings begun
	found   Round           // guarded by mu; what the latest listing has found so far
	heard   time.Time       // guarded by mu; when the listing last yielded a key, zero if none is under way
	allowed time.Duration   // guarded by mu; how long after heard the contexts of the round have ended
	outcome error           // guarded by mu; of the latest listing that has ended
	stopped bool            // guarded by mu; Run only waits for the last visits
	hookErr error           // guarded by mu; the last panic of a hook, until it is reported

	failing       int // guarded by mu; the number of keys whose last visit failed, as of the last round
	failedRetries int // guarded by mu; since the last retry that succeeded
}

// entry is what a sweep remembers of a key. The key is idle, waits in a share (active, without a slot), or is
// running (active, with a slot). The sweep's lock guards all fields.
type entry struct {
	active  bool          // it waits in a share, or is running
	woken   bool          // Wake has asked for a visit that has not begun yet
	until   time.Time     // it is not visited before then
	backoff *schedule.Run // nil before the first failure
	listed  int           // the number of the last listing that yielded it

	phase      int       // spreads the polls of the keys over the rounds
	retryAfter time.Time // Its error has asked for no call before then, so it is not polled either.

	share    int        // its index, while the entry is active
	queued   time.Time  // when it joined that share
	slot     *fair.Slot // nil unless it is running
	more     bool       // its last visit has asked for the next: see [fair.ErrMore]
	failures int        // in a row
	jitter   float64    // the part of the view's backoff that applies to it
}

// start checks the fields of s, fills in the defaults, and returns the state of a new Run.
func (s *Sweeper[K, ID]) start(ctx context.Context) *sweep[K, ID] {
	switch {
	case s.Concurrency < 0:
		panic("projected: Sweeper.Concurrency is negative")
	case s.Timeout < 0:
		panic("projected: Sweeper.Timeout is negative")
	case s.Rate < 0:
		panic("projected: Sweeper.Rate is negative")
	case s.MinBackoff < 0:
		panic("projected: Sweeper.MinBackoff is negative")
	case s.MaxBackoff < 0:
		panic("projected: Sweeper.MaxBackoff is negative")
	case s.Park.Tries < 0:
		panic("projected: Sweeper.Park.Tries is negative")
	case s.Park.Age < 0:
		panic("projected: Sweeper.Park.Age is negative")
	case s.Park.isOn() && s.lag == nil:
		panic("projected: Sweeper.Park is set, but the store does not support parking: give NewSweeper a write with ProjectedWrite.Parking")
	}
	r := &sweep[K, ID]{Sweeper: *s, ctx: ctx, keys: map[K]*entry{}, running: map[K]time.Time{}, outcome: errNoRound}
	r.Concurrency = cmp.Or(s.Concurrency, 8)
	r.Timeout = cmp.Or(s.Timeout, time.Minute)
	r.MinBackoff = cmp.Or(s.MinBackoff, 100*time.Millisecond)
	r.MaxBackoff = cmp.Or(s.MaxBackoff, time.Minute)
	r.backoff = schedule.Exponential(r.MinBackoff).Capped(r.MaxBackoff).JitteredBetween(0.5, 1)
	if r.Park.Counts == nil {
		r.Park.Counts = failure.IsPermanent
	}
	r.every, r.patience = r.Every.Start(), r.Timeout
	r.pace = pace.New(s.Rate)
	r.startsEarly = fair.StartsEarly(ctx, s)
	r.makeShares()
	return r
}

// round lists the pending keys once, and lets them be visited while it goes on. It does not wait
// for the visits. It returns the pause until the next round.
func (r *sweep[K, ID]) round() time.Duration {
	r.mu.Lock()
	r.rounds++
	r.found, r.heard, r.allowed = Round{}, time.Now(), r.patience+r.Timeout
	r.mu.Unlock()
	var asked time.Duration
	var err error
	r.reporting(func() {
		err = contained(func() error {
			err := errors.Join(r.listing(), r.countParked())
			asked = failure.After(err)
			return err
		})
	})
	r.mu.Lock()
	r.heard, r.outcome = time.Time{}, err
	r.forget(err == nil)
	r.mu.Unlock()
	if r.ctx.Err() != nil {
		return 0
	}
	pause, failed := r.pause()
	r.report(false, errors.Join(err, failed))
	return max(pause, asked)
}

// listing reads the list of pending keys to its end, and returns the first error. It gives up when
// no key has come for r.patience. That is an error even if the store returns none, because the list
// may not be complete.
func (r *sweep[K, ID]) listing() (first error) {
	ctx, cancel := context.WithCancelCause(r.ctx)
	patience := r.patience
	silence := time.AfterFunc(patience, func() {
		cancel(fmt.Errorf("projected: the listing yielded no key for %v: %w", patience, context.DeadlineExceeded))
	})
	// Deferred, because the store may answer the end of ctx with a panic. The next listing gets
	// twice the time, so that a page that is always slow does not hide its keys for ever.
	defer func() {
		if r.patience = r.Timeout; ctx.Err() != nil {
			r.patience, first = 2*patience, errors.Join(first, context.Cause(ctx))
		}
		silence.Stop()
		cancel(nil)
	}()
	for key, err := range r.list(sweeping{wiring: &r.wiring}.in(ctx)) {
		if err == nil {
			silence.Reset(patience)
			err = r.note(key)
		}
		first = cmp.Or(first, err)
		if ctx.Err() != nil {
			break
		}
	}
	return first
}

// countParked asks the store how many keys are parked.
func (r *sweep[K, ID]) countParked() error {
	if !r.Park.isOn() {
		return nil
	}
	ctx, cancel := context.WithTimeout(r.ctx, r.Timeout)
	defer cancel()
	lag, err := r.lag(ctx)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.found.Parked = lag.Parked
	return err
}

// note lets a listed key be visited, unless it is waiting for that already or backs off.
func (r *sweep[K, ID]) note(key K) (err error) {
	defer failure.Recover(&err) // Share may panic, and the map if a key of an interface type cannot be hashed.
	mine := r.Share == nil || r.Share(key)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.heard = time.Now()
	r.found.Listed++
	if !mine && r.rounds%8 != 0 {
		r.found.Left++
		return nil
	}
	if key != key {
		return fmt.Errorf("projected: pending key%s is not equal to itself", failure.Key(key, nil))
	}
	e := r.entryOf(key)
	e.listed = r.rounds
	switch {
	case e.active:
	case r.backsOff(e):
		r.found.BackingOff++
		if r.shouldPoll(e) {
			r.enqueue(key, e)
		}
	default:
		r.enqueue(key, e)
	}
	return nil
}

// wake is [Sweeper.Wake]. r.mu is held.
func (r *sweep[K, ID]) wake(key K) {
	if r.stopped {
		return
	}
	e := r.entryOf(key)
	e.listed = r.rounds // A listing in progress may have passed the key before its commit.
	if e.woken = !r.backsOff(e); e.woken && (!e.active || e.slot == nil && e.share != r.shareOf(e)) {
		r.enqueue(key, e)
	}
}

// entryOf returns the entry of key, which it adds if necessary. r.mu is held.
func (r *sweep[K, ID]) entryOf(key K) *entry {
	if r.keys[key] == nil {
		r.keys[key] = &entry{phase: len(r.keys)}
	}
	return r.keys[key]
}

// forget drops what is known of keys that are not pending any more, because somebody else has
// finished them. complete says that a listing has just ended without an error: then every key that
// it did not yield is one. Without complete listings, a key is dropped if it was not visited again
// for MaxBackoff after its back-off. r.mu is held.
func (r *sweep[K, ID]) forget(complete bool) {
	r.failing = 0
	for key, e := range r.keys {
		r.failing += min(e.failures, 1)
		_, running := r.running[key]
		absent := complete && e.listed != r.rounds && !running && !e.woken && !e.more
		if absent || !e.active && time.Since(r.backoffEnds(e)) > r.MaxBackoff {
			delete(r.keys, key)
		}
	}
	r.compact()
}

// pause returns the next pause of Every. It begins Every anew when that has ended. If Every has no
// pause at all, or panics, the pause is about a second.
func (r *sweep[K, ID]) pause() (pause time.Duration, err error) {
	more := false
	err = contained(func() error {
		if pause, more = r.every.Next(nil); !more {
			r.every = r.Every.Start()
			pause, more = r.every.Next(nil)
		}
		return nil
	})
	if err != nil {
		err = fmt.Errorf("projected: Sweeper.Every failed: %w", err)
	}
	if !more {
		pause, _ = everySecond.Start().Next(nil)
	}
	return max(pause, leastPause), err
}

// reporting runs f, and reports every Timeout until f returns, so that something that hangs is
// noticed.
func (r *sweep[K, ID]) reporting(f func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		f()
	}()
	again := time.NewTicker(r.Timeout)
	defer again.Stop()
	for {
		select {
		case <-done:
			return
		case <-again.C:
			r.report(true, nil)
		}
	}
}

// report calls OnRound. meanwhile says that no listing has ended since the last report.
func (r *sweep[K, ID]) report(meanwhile bool, err error) {
	r.mu.Lock()
	if meanwhile {
		r.forget(false)
	}
	round := r.found
	round.Meanwhile, round.Running, round.Stuck = meanwhile, len(r.running), r.stuck()
	for _, e := range r.keys {
		if e.active && e.slot == nil {
			round.Waiting++
		}
	}
	err, r.hookErr = errors.Join(err, r.hookErr), nil
	r.mu.Unlock()
	r.tell(func() {
		if r.OnRound != nil {
			r.OnRound(round, err)
		}
	})
}

// stuck returns the visits, and the listing, that take longer than Timeout, the oldest first. r.mu
// is held.
func (r *sweep[K, ID]) stuck() (all []Stuck) {
	for key, since := range r.running {
		all = append(all, Stuck{key, since})
	}
	if !r.heard.IsZero() {
		all = append(all, Stuck{nil, r.heard})
	}
	all = slices.DeleteFunc(all, func(s Stuck) bool { return time.Since(s.Since) <= r.Timeout })
	slices.SortFunc(all, func(a, b Stuck) int { return a.Since.Compare(b.Since) })
	return all
}

// visitOne visits key and reports how that went.
func (r *sweep[K, ID]) visitOne(key K, share int, slot *fair.Slot, early bool) {
	growStack(-1)
	ctx, cancel := context.WithTimeout(r.ctx, r.Timeout)
	defer cancel()
	var left Projection[ID]
	var asked time.Duration
	var raced, more bool
	visit := sweeping{pace: r.pace, park: r.Park}
	if share == wokenShare {
		visit.pace = nil
		// Visits that only wait for their checkpoints make room, so more of those share a transaction.
		ctx = context.WithValue(ctx, fair.FinishKey{}, func() {
			r.mu.Lock()
			defer r.mu.Unlock()
			r.shares[share].Finish(slot)
			r.fillSlots(share)
		})
	}
	if early {
		ctx = fair.WithAwaitSlot(ctx, r.slotAwaiter(slot))
	}
	err := ErrGoexit
	// Deferred, so that a visit needs no second goroutine to survive runtime.Goexit, here or in OnVisit.
	defer func() { r.visited(key, err == nil && len(left) == 0, raced, more, asked) }()
	defer func() {
		if cutShort := err != nil && r.ctx.Err() != nil; r.OnVisit != nil && !cutShort {
			r.tellHere(func() { r.OnVisit(key, left, err) })
		}
	}()
	err = recovered(func() (err error) {
		left, err = r.visit(visit.in(ctx), key, &r.wiring)
		asked, raced = toWait(left, err), failure.IsConflict(err) || errors.Is(err, ErrBehind)
		more = errors.Is(err, fair.ErrMore)
		return err
	})
}

// growStack grows the stack of a new goroutine in one step, while there is little to copy. Growing
// it repeatedly in the depths of a visit takes a fifth of the visit's time.
//
//go:noinline
func growStack(i int) byte {
	if i < 0 { // The frame counts without being cleared.
		return 0
	}
	var frame [10 << 10]byte
	return frame[i]
}

// toWait returns how long to wait before the next visit, as far as the errors of this one say. If
// it left entries pending, that is the shortest time that one of them asks for, because another
// visit can finish that one.
func toWait[ID comparable](left Projection[ID], err error) time.Duration {
	if err != nil || len(left) == 0 {
		return failure.After(err)
	}
	least := time.Duration(math.MaxInt64)
	for _, cause := range left {
		least = min(least, failure.After(cause))
	}
	return least
}

// tell calls a hook. If that panics the next report has the error, because a hook must not end the
// sweeper either.
func (r *sweep[K, ID]) tell(hook func()) {
	var alone sync.WaitGroup
	alone.Go(func() { r.tellHere(hook) })
	alone.Wait()
}

// tellHere is tell in the caller's goroutine, which the hook may end.
func (r *sweep[K, ID]) tellHere(hook func()) {
	err := ErrGoexit
	defer func() {
		if err != nil {
			r.mu.Lock()
			defer r.mu.Unlock()
			r.hookErr = fmt.Errorf("projected: a hook of the sweeper failed: %w", err)
		}
	}()
	err = recovered(func() error { hook(); return nil })
}

// visited ends the visit of key and starts the next one. If the visit lost a race to another write,
// key does not back off: that says nothing about it.
func (r *sweep[K, ID]) visited(key K, done, raced, more bool, asked time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	e := r.keys[key]
	e.retryAfter, e.more = time.Now().Add(asked), more && r.Isolate
	if (done || e.more) && e.failures > 0 {
		e.failures, e.jitter, e.backoff, r.failedRetries = 0, 0, nil, 0
	}
	switch {
	case done:
		delete(r.keys, key)
	case raced:
		e.until = time.Now().Add(asked)
	default:
		if e.backoff == nil {
			e.backoff = r.backoff.Start()
		}
		delay, _ := e.backoff.Next(nil)
		e.until = time.Now().Add(max(delay, asked))
		r.failed(e)
	}
	r.release(key, e, done || more)
}

// release frees the slot of key for the next visit. r.mu is held.
func (r *sweep[K, ID]) release(key K, e *entry, succeeded bool) {
	share := e.share
	r.shares[share].Release(e.slot, succeeded)
	delete(r.running, key)
	e.slot = nil
	e.active = false
	if e.woken {
		r.wake(key)
	} else if e.more {
		r.enqueue(key, e)
	}
	r.fillSlots(share)
}

// contained runs f in a goroutine of its own and waits for it. If f panics or calls runtime.Goexit,
// that is the error.
func contained(f func() error) error {
	err := ErrGoexit
	var alone sync.WaitGroup
	alone.Go(func() { err = recovered(f) })
	alone.Wait()
	return err
}

// recovered runs f. If f panics, that is the error.
func recovered(f func() error) (err error) {
	defer failure.Recover(&err)
	return f()
}
