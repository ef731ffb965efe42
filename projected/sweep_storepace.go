package projected

import (
	"sync"
	"time"

	"github.com/goferry/goferry/internal/base/unshare"
	"github.com/goferry/goferry/schedule"
)

// On some stores a listing costs money or quota. Their listings report a pause through the context, and a sweeper
// without Every then lists only once in that pause, which is the store's pace.
//
// Listings are otherwise also what starts a retry. So during such a pause the sweeper visits the keys that it knows to
// be unfinished: those that one of its visits or a Provided.Call in this process has left pending.
//
// On Google Sheets, concurrent visits share their requests. If each key were retried at the end of its own backoff, a
// view that is down would use up the callers' quota. So the keys are retried together, and only a few times.

const (
	// pacedIgnoreShareEvery replaces ignoreShareEvery at a store's pace, where eight rounds would take eight minutes.
	pacedIgnoreShareEvery = 2
	// maxPacedFailures is the number of failed visits after which a key is left to the listings. They take about a minute.
	maxPacedFailures = 7
)

// storePace collects the pauses that the listings of one [Sweeper.Run] report. A nil *storePace ignores them.
type storePace struct {
	mu       sync.Mutex
	reported bool          // guarded by mu
	shortest time.Duration // guarded by mu
}

// report keeps the shortest pause, so that a listing which merges two stores does not delay the faster one's repairs.
func (p *storePace) report(pause time.Duration) {
	if p == nil {
		return
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	if !p.reported || pause < p.shortest {
		p.shortest = pause
	}
	p.reported = true
}

// pause returns the store's pause, or zero if the sweeper does not keep a store's pace.
func (p *storePace) pause() time.Duration {
	if p == nil {
		return 0
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	return p.shortest
}

// pacedPauseLocked returns the pause after a listing at the store's pace. A listing that has failed is repeated after
// the parameter usual, which doubles with each further failure, because some errors never go away.
func (r *sweep[K, ID]) pacedPauseLocked(usual time.Duration) time.Duration {
	paced, _ := schedule.Spaced(r.storePace.pause()).JitteredBetween(1, 1.2).Start().Next(nil)
	if r.listingErr == nil {
		r.pauseAfterFailure = 0
		return paced
	}

	r.pauseAfterFailure = min(max(usual, 2*r.pauseAfterFailure), paced)
	return r.pauseAfterFailure
}

// waitForNextRound sleeps for pause, or returns the error of r.ctx. At a store's pace it retries keys meanwhile.
func (r *sweep[K, ID]) waitForNextRound(pause time.Duration) error {
	if r.storePace.pause() == 0 {
		return schedule.Sleep(r.ctx, pause)
	}

	nextRound := time.Now().Add(pause)
	for {
		step := r.retryPause()
		if remaining := time.Until(nextRound); remaining <= step {
			return schedule.Sleep(r.ctx, remaining)
		}

		if err := schedule.Sleep(r.ctx, step); err != nil {
			return err
		}
		r.queueUnfinished()
	}
}

// retryPause returns the pause before the unfinished keys are queued again. It is about a second, and doubles with each
// failure of the key that has failed most often. A key that is left to the listings does not delay the others.
func (r *sweep[K, ID]) retryPause() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()

	failures := 0
	for _, e := range r.keys {
		if e.failures < maxPacedFailures {
			failures = max(failures, e.failures)
		}
	}
	return usualPause() << failures
}

// awaitsRetry reports whether the key of e is to be queued again without a listing.
func (e *keyEntry) awaitsRetry() bool { return e.unfinished && e.failures < maxPacedFailures }

// queueUnfinished queues the unfinished keys that a listing would queue now.
func (r *sweep[K, ID]) queueUnfinished() {
	r.mu.Lock()
	defer r.mu.Unlock()

	for key, e := range r.keys {
		if e.awaitsRetry() && e.state == keyIdle && !r.inBackoffLocked(e) {
			r.enqueueLocked(key, e)
		}
	}
}

// noteUnfinished takes a key that a [Provided.Call] has left pending.
func (r *sweep[K, ID]) noteUnfinished(key K) {
	// A key that is not equal to itself, such as NaN, could never be found in r.keys again.
	if r.storePace.pause() == 0 || key != key {
		return
	}

	r.mu.Lock()
	defer r.mu.Unlock()

	e := r.entryLocked(unshare.Copy(key))
	e.unfinished = true
	e.listedIn = r.rounds // As in wakeLocked, a listing in progress may have passed the key.
}

// sweepers has the sweepers of one pipeline that are running in this process, so that a [Provided.Call] can tell them
// of a key that it leaves pending. A nil *sweepers tells nobody.
type sweepers[K comparable] struct {
	mu    sync.Mutex
	envOf map[*func(K)]any // guarded by mu; the environment of each sweeper, by its noteUnfinished
}

func newSweepers[K comparable]() *sweepers[K] {
	return &sweepers[K]{envOf: map[*func(K)]any{}}
}

// subscribe has note called with each key of env that is left pending, until unsubscribe is called.
func (s *sweepers[K]) subscribe(env any, note func(K)) (unsubscribe func()) {
	if s == nil {
		return func() {}
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	s.envOf[&note] = env
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()

		delete(s.envOf, &note)
	}
}

// noteUnfinished tells the sweepers of env that key is left pending.
func (s *sweepers[K]) noteUnfinished(env any, key K) {
	if s == nil {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	for note, sweptEnv := range s.envOf {
		if sweptEnv == env {
			(*note)(key)
		}
	}
}
