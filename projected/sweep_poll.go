package projected

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/base/operator"
)

// The backoff of a key is in the sweeper's memory, and an operator can reach only the store. So a sweeper polls
// the logs that are in backoff: it reads their checkpoints, without running the view, to see whether an operator
// has requested a retry or discarded the entry that failed.

// pollsPerRound is about how many keys in backoff one round polls. If there are more, they take turns over several
// rounds, so that the outage of a view does not add a read per key to every round.
const pollsPerRound = 8

// shouldPollLocked reports whether this round polls the key of e, which is in backoff.
func (r *sweep[K, ID]) shouldPollLocked(e *keyEntry) bool {
	roundsPerPoll := (len(r.keys) + pollsPerRound - 1) / pollsPerRound
	if (r.rounds+e.pollPhase)%roundsPerPoll != 0 {
		return false
	}
	if time.Now().Before(e.pollAfter) {
		return false
	}

	// Only views of logs have checkpoints to read, and listedViews is empty if the sweeper lists none.
	return len(r.wiring.listedViews()) > 0
}

// poll is the goroutine of one poll. It ends the backoff of key and wakes it if an operator has requested a retry,
// or if a view has got past the entry that caused the backoff, as after a discard.
func (r *sweep[K, ID]) poll(key K) {
	ctx, cancel := context.WithTimeout(r.ctx, r.Timeout)
	defer cancel()

	r.mu.Lock()
	stalls := r.keys[key].stalls
	r.mu.Unlock()

	// A failed read is not reported, because the visit after the backoff reads the log again.
	retryNow := false
	_ = runInGoroutine(func() (err error) {
		retryNow, err = r.shouldRetryNow(ctx, key, r.wiring.listedViews(), stalls)
		return err
	})

	r.mu.Lock()
	defer r.mu.Unlock()

	e := r.keys[key]
	if retryNow {
		e.backoffUntil = time.Now()
		e.viewJitter = 0
		e.woken = true
		e.stalls = nil
	}
	r.releaseLocked(key, e, false)
}

// shouldRetryNow reads the log of key, and reports whether the key's backoff should end. The parameter stalls has the
// checkpoints at which the key's views last failed. The backoff ends if one of those has advanced since, or if an
// operator has stored a retry request in the checkpoint of a view that the parameter views names.
func (b *bound[R, E, K, I, ID, S, O]) shouldRetryNow(
	ctx context.Context, key K, views []string, stalls []backends.Mark,
) (bool, error) {
	var record S
	if err := b.w.Fold.ReadAgain(b.env, ctx, key, nil, &record); err != nil {
		return false, err
	}
	log, isLog := any(&record).(checkpointed)
	if !isLog {
		return false, nil
	}

	hasAdvanced := func(stall backends.Mark) bool {
		mark, _ := log.Mark(stall.View)
		return mark.Shown > stall.Shown
	}
	hasRetryRequest := func(view string) bool {
		mark, _ := log.Mark(view)
		return operator.HasRetry(mark.Stall)
	}
	return slices.ContainsFunc(stalls, hasAdvanced) || slices.ContainsFunc(views, hasRetryRequest), nil
}

// stalledMarks collects the checkpoints at which the views of one visit have failed, so that later polls can tell
// whether a view has advanced since. It has a lock because the user's Project function may run several views
// concurrently.
type stalledMarks struct {
	mu    sync.Mutex
	marks []backends.Mark // guarded by mu; only View and Shown are set
}

// add records the checkpoint mark if it has a Stall, a stored reason why its view cannot advance. Outside a visit s
// is nil, and add does nothing.
func (s *stalledMarks) add(mark backends.Mark) {
	if s == nil || mark.Stall == "" {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	s.marks = append(s.marks, backends.Mark{View: mark.View, Shown: mark.Shown})
}

// all returns a copy of the recorded checkpoints.
func (s *stalledMarks) all() []backends.Mark {
	s.mu.Lock()
	defer s.mu.Unlock()

	return slices.Clone(s.marks)
}
