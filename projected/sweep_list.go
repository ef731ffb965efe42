package projected

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/schedule"
)

const (
	// minPause is the shortest pause between two listings, in case [Sweeper].Every has shorter ones.
	minPause = 50 * time.Millisecond
	// ignoreShareEvery is the interval, in rounds, at which a sweeper also visits the keys that [Sweeper].Share
	// assigns to other processes.
	ignoreShareEvery = 8
)

// defaultPauses replaces a [Sweeper].Every that has no pauses.
var defaultPauses = schedule.Spaced(time.Second).Jittered()

// usualPause returns one of defaultPauses.
func usualPause() time.Duration {
	pause, _ := defaultPauses.Start().Next(nil)
	return pause
}

// runRound lists the pending keys once, and returns the pause until the next round. Visits start while the
// listing goes on, and runRound does not wait for them.
func (r *sweep[K, ID]) runRound() time.Duration {
	r.mu.Lock()
	r.rounds++
	r.counts = Round{}
	r.listingBegan = time.Now()
	r.listingProgress = r.listingBegan
	r.listingAllowance = r.listTimeout + r.Timeout // Timeout is for countParked.
	r.mu.Unlock()

	var retryAfter time.Duration
	var err error
	r.reportDuring(func() {
		err = runInGoroutine(func() error {
			listErr := r.listKeys()
			countErr := r.countParked()

			err := errors.Join(listErr, countErr)
			retryAfter = failure.After(err) // After calls methods of the store's error, which may panic too.
			return err
		})
	})

	r.mu.Lock()
	r.listingProgress = time.Time{}
	r.listingErr = err
	r.forgetKeysLocked(err == nil)
	r.mu.Unlock()

	if r.ctx.Err() != nil {
		return 0
	}

	pause, pauseErr := r.nextPause()
	r.report(false, errors.Join(err, pauseErr))
	return max(pause, retryAfter)
}

// listKeys reads the list of pending keys to its end, and returns the first error. It gives up when no key has come
// for r.listTimeout. It then returns an error even if the store yields none, because the list may be incomplete.
func (r *sweep[K, ID]) listKeys() (firstErr error) {
	ctx, cancel := context.WithCancelCause(r.ctx)
	timeout := r.listTimeout
	watchdog := time.AfterFunc(timeout, func() {
		cancel(fmt.Errorf("projected: the listing yielded no key for %v: %w", timeout, context.DeadlineExceeded))
	})

	var longestWait time.Duration
	waitingSince := time.Now()

	// Deferred, because the store may react to the end of ctx with a panic.
	defer func() {
		if ctx.Err() != nil {
			// The next listing gets twice the time, so that a page that is always slow cannot hide its keys.
			r.listTimeout = 2 * timeout
			firstErr = errors.Join(firstErr, context.Cause(ctx))
		} else {
			r.keepNeededTime(max(longestWait, time.Since(waitingSince)), firstErr)
		}
		watchdog.Stop()
		cancel(nil)
	}()

	listCtx := sweepValues{wiring: &r.wiring, storePace: r.storePace}.attachTo(ctx)
	for key, err := range r.list(listCtx) {
		if err == nil {
			longestWait = max(longestWait, time.Since(waitingSince))
			waitingSince = time.Now()
			watchdog.Reset(timeout)
			err = r.handleListedKey(key)
		}
		firstErr = cmp.Or(firstErr, err)

		if ctx.Err() != nil {
			break
		}
	}
	return firstErr
}

// keepNeededTime sets the timeout after a listing that has ended by itself with err. Of the time that this listing had, the
// next one keeps twice the longest wait for a key. Otherwise a store that is always slow would have most listings cancelled.
func (r *sweep[K, ID]) keepNeededTime(longestWait time.Duration, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	least := r.Timeout
	if err != nil {
		least = r.listingStuckAfter // A quick failure does not show that the store has become faster.
	}

	r.listTimeout = max(least, min(r.listTimeout, 2*longestWait))
	r.listingStuckAfter = r.listTimeout
}

// handleListedKey counts a key that the listing has yielded, and queues it if it is due for a visit or a poll.
func (r *sweep[K, ID]) handleListedKey(key K) (err error) {
	// Share may panic, and so does the map if a key of an interface type cannot be hashed.
	defer failure.Recover(&err)

	isMine := r.Share == nil || r.Share(key)

	r.mu.Lock()
	defer r.mu.Unlock()

	r.listingProgress = time.Now()
	r.counts.Listed++
	if !isMine && !r.ignoresShareLocked() {
		r.counts.Left++
		return nil
	}
	if key != key { // Such a key, NaN for example, could never be found in r.keys again.
		return fmt.Errorf("projected: pending key%s is not equal to itself", failure.Key(key, nil))
	}

	e := r.entryLocked(key)
	e.listedIn = r.rounds
	if e.state != keyIdle {
		return nil
	}

	if r.inBackoffLocked(e) {
		r.counts.BackingOff++
		if !r.shouldPollLocked(e) {
			return nil
		}
	}
	r.enqueueLocked(key, e)
	return nil
}

// ignoresShareLocked reports whether this round also visits the keys of other processes.
func (r *sweep[K, ID]) ignoresShareLocked() bool {
	if r.storePace.pause() > 0 {
		return r.rounds%pacedIgnoreShareEvery == 0
	}
	return r.rounds%ignoreShareEvery == 0
}

// countParked asks the store how many keys are parked, if the sweeper parks any.
func (r *sweep[K, ID]) countParked() error {
	if !r.Park.enabled() {
		return nil
	}

	ctx, cancel := context.WithTimeout(r.ctx, r.Timeout)
	defer cancel()
	lag, err := r.lag(ctx)

	r.mu.Lock()
	defer r.mu.Unlock()

	r.counts.Parked = lag.Parked
	return err
}

// nextPause returns the next pause of [Sweeper].Every, and restarts that schedule when it has ended. If it has
// no pause at all, or panics, the pause is the default one.
func (r *sweep[K, ID]) nextPause() (pause time.Duration, err error) {
	hasPause := false
	err = runInGoroutine(func() error {
		pause, hasPause = r.pauses.Next(nil)
		if !hasPause {
			r.pauses = r.Every.Start()
			pause, hasPause = r.pauses.Next(nil)
		}
		return nil
	})
	if err != nil {
		err = fmt.Errorf("projected: Sweeper.Every failed: %w", err)
	}

	if !hasPause {
		pause = r.defaultPause()
	}
	return max(pause, minPause), err
}

// defaultPause returns about a second, or more if the store is busy or has a pace of its own. A listing that has failed
// may have missed keys that need the sweeper, so it is repeated soon in each case.
func (r *sweep[K, ID]) defaultPause() time.Duration {
	pause := usualPause()

	r.mu.Lock()
	defer r.mu.Unlock()

	if r.storePace.pause() > 0 {
		return r.pacedPauseLocked(pause)
	}
	if r.listingErr == nil && r.busy.isBusy() {
		return busyPauseFactor * pause
	}
	return pause
}
