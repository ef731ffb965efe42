package projected

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

// reportDuring runs f in a new goroutine and waits for it. Meanwhile it calls OnRound every Timeout, so that a
// listing or a visit that hangs is noticed.
func (r *sweep[K, ID]) reportDuring(f func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		f()
	}()

	ticker := time.NewTicker(r.Timeout)
	defer ticker.Stop()
	for {
		select {
		case <-done:
			return
		case <-ticker.C:
			r.report(true, nil)
		}
	}
}

// report calls OnRound with the state of the sweep. The error that it passes is err, joined with any failure of
// OnVisit or OnRound since the last report. The parameter meanwhile says that no listing has ended since that report.
func (r *sweep[K, ID]) report(meanwhile bool, err error) {
	r.mu.Lock()
	if meanwhile {
		r.forgetKeysLocked(false) // Otherwise r.keys would only grow during a listing that never ends.
	}
	round := r.roundLocked()
	round.Meanwhile = meanwhile
	err = errors.Join(err, r.hookErr)
	r.hookErr = nil
	r.mu.Unlock()

	r.callHookInGoroutine(func() {
		if r.OnRound != nil {
			r.OnRound(round, err)
		}
	})
}

// roundLocked returns the counts of the latest listing, together with the current state of the visits.
func (r *sweep[K, ID]) roundLocked() Round {
	round := r.counts
	round.Running = len(r.running)
	round.Stuck = r.stuckLocked()
	for _, e := range r.keys {
		if e.state == keyQueued {
			round.Waiting++
		}
	}
	return round
}

// stuckLocked returns the visits that have run for longer than Timeout, and the listing if it has yielded no key
// for r.listingStuckAfter. The oldest is first.
func (r *sweep[K, ID]) stuckLocked() []Stuck {
	var stuck []Stuck
	for key, since := range r.running {
		if time.Since(since) > r.Timeout {
			stuck = append(stuck, Stuck{Key: key, Since: since})
		}
	}
	if !r.listingProgress.IsZero() && time.Since(r.listingProgress) > r.listingStuckAfter {
		stuck = append(stuck, Stuck{Key: nil, Since: r.listingProgress})
	}

	slices.SortFunc(stuck, func(a, b Stuck) int { return a.Since.Compare(b.Since) })
	return stuck
}

// callHook runs the function hook, which calls OnVisit or OnRound. Those must not end the sweeper, so a panic or a
// call of runtime.Goexit is kept as an error for the next report. Goexit still ends the calling goroutine.
func (r *sweep[K, ID]) callHook(hook func()) {
	err := ErrGoexit // It is replaced unless the hook ends the goroutine.
	defer func() {
		if err == nil {
			return
		}

		r.mu.Lock()
		defer r.mu.Unlock()

		r.hookErr = fmt.Errorf("projected: a hook of the sweeper failed: %w", err)
	}()

	err = runRecovered(func() error {
		hook()
		return nil
	})
}

// callHookInGoroutine runs callHook in a new goroutine and waits for it, so that the caller survives a call of
// runtime.Goexit in the hook.
func (r *sweep[K, ID]) callHookInGoroutine(hook func()) {
	var wg sync.WaitGroup
	wg.Go(func() { r.callHook(hook) })
	wg.Wait()
}
