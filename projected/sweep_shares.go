package projected

import (
	"slices"
	"time"

	"github.com/goferry/goferry/internal/pipeline/callctx"
	"github.com/goferry/goferry/internal/pipeline/fair"
)

const (
	// maxSlow bounds the visits of one share that have stopped counting towards Concurrency.
	maxSlow = 2048
	// downAfter is the number of retries that must fail in a row before the view backs off.
	downAfter = 16
	// holdPerKey is what each failing key adds to the backoff of the view, up to maxHold. Half of
	// it applies on average, so about ten keys a second are retried.
	holdPerKey, maxHold = 200 * time.Millisecond, 10 * time.Minute
)

// share is a queue of keys with slots of its own, so that the keys of one share cannot delay those of another.
// The entries of the sweep say which keys wait in it; the queues only give their order. The sweep's lock guards it.
type share[K comparable] struct {
	fair.Slots
	first []K // visited before due, the last one first
	due   []K // the next one first; like first, it may have keys that have left the share
	timer *time.Timer
}

// The indexes of the shares. Without [Sweeper.Isolate] all keys are in the first.
const (
	listedShare = iota
	wokenShare
	retryShare
)

func (r *sweep[K, ID]) makeShares() {
	for i := range r.shares {
		r.shares[i].Limit = r.Concurrency
		if r.Isolate {
			r.shares[i].MaxSlow, r.shares[i].MinPatience = maxSlow, 250*time.Millisecond
		}
	}
	// With 64 slots, a thousand woken keys that hang at once are passed within a second.
	r.shares[wokenShare].MinPatience = 50 * time.Millisecond
}

func (r *sweep[K, ID]) shareOf(e *entry) int {
	switch {
	case !r.Isolate:
		return listedShare
	case e.failures > 0:
		return retryShare
	case e.woken:
		return wokenShare
	}
	return listedShare
}

// enqueue has key visited as soon as its share allows. r.mu is held.
func (r *sweep[K, ID]) enqueue(key K, e *entry) {
	e.active, e.share = true, r.shareOf(e)
	if !e.more { // A key that goes back to the front is still as late as it was.
		e.queued = time.Now()
	}
	if s := &r.shares[e.share]; e.more {
		s.first = append(s.first, key)
	} else {
		s.due = append(s.due, key)
	}
	r.fillSlots(e.share)
}

// waitsIn reports whether key waits for a visit in a share. r.mu is held.
func (r *sweep[K, ID]) waitsIn(key K, share int) bool {
	e := r.keys[key]
	return e != nil && e.active && e.slot == nil && e.share == share
}

// compact removes from the queues the keys that have left them. r.mu is held.
func (r *sweep[K, ID]) compact() {
	for i := range r.shares {
		left := func(key K) bool { return !r.waitsIn(key, i) }
		s := &r.shares[i]
		s.first, s.due = slices.DeleteFunc(s.first, left), slices.DeleteFunc(s.due, left)
	}
}

// next returns the key whose turn it is, and pop removes it.
func (s *share[K]) next() K {
	if len(s.first) > 0 {
		return s.first[len(s.first)-1]
	}
	return s.due[0]
}

func (s *share[K]) pop() {
	if len(s.first) > 0 {
		s.first = s.first[:len(s.first)-1]
	} else {
		s.due = s.due[1:]
	}
}

// fillSlots starts the visits of a share, while keys wait and slots are free. r.mu is held.
func (r *sweep[K, ID]) fillSlots(share int) {
	r.fillLater(share, r.shares[share].Grant())

	for s := &r.shares[share]; len(s.first)+len(s.due) > 0 && r.ctx.Err() == nil; s.pop() {
		key := s.next()
		if !r.waitsIn(key, share) {
			continue
		}
		e := r.keys[key]
		slot, early, wait := r.admit(e)
		if slot == nil {
			r.fillLater(share, wait)
			return
		}
		r.running[key], e.slot, e.woken, e.more = time.Now(), slot, false, false
		if r.backsOff(e) {
			r.visits.Go(func() { r.poll(key) })
			continue
		}
		r.visits.Go(func() { r.visitOne(key, share, slot, early) })
	}
}

// fillLater calls fillSlots after wait, unless that is 0 or a call is already due. r.mu is held.
func (r *sweep[K, ID]) fillLater(share int, wait time.Duration) {
	if s := &r.shares[share]; wait > 0 && s.timer == nil {
		s.timer = time.AfterFunc(wait, func() {
			r.mu.Lock()
			defer r.mu.Unlock()
			s.timer = nil
			r.fillSlots(share)
		})
	}
}

// failed notes a failed visit for the backoff of the view. r.mu is held.
func (r *sweep[K, ID]) failed(e *entry) {
	if e.failures++; e.failures > 1 && r.Isolate {
		e.jitter = callctx.Jitter()
		r.failedRetries++
	}
}

// backoffEnds returns when e may be visited again. While retries only fail, the backoff of the view
// is added to that of a key that has failed twice. One successful retry ends it. r.mu is held.
func (r *sweep[K, ID]) backoffEnds(e *entry) time.Time {
	if r.failedRetries < downAfter {
		return e.until
	}
	hold := min(time.Duration(r.failing)*holdPerKey, maxHold)
	return e.until.Add(time.Duration(e.jitter * float64(hold)))
}

func (r *sweep[K, ID]) backsOff(e *entry) bool { return time.Now().Before(r.backoffEnds(e)) }
