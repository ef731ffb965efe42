package sqlite

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/stable/share"
)

var (
	errViewTooSlow = fmt.Errorf("the view kept other writes waiting: %w", context.DeadlineExceeded)
	errViewResting = errors.New("the view of this key has kept other writes waiting, and is retried later")
)

// While other writes wait, a view may hold the only writing connection for maxHold. After one has
// been cancelled more are likely to hang, so for alertTime they get only minHold.
const minHold, maxHold, alertTime = 25 * time.Millisecond, time.Second, 5 * time.Second

// A view that keeps exceeding maxHold may be slow rather than stuck. So one gets trialHold after
// firstTrial, and the pause doubles after each trial. A success raises the limit for all.
const trialHold, firstTrial = 5 * time.Second, time.Minute

type viewFunc = func(ctx context.Context, tx any) error

// stuckViews keeps the keys whose views hang or fail from doing so again at the cost of others.
type stuckViews struct {
	suspects *share.Gate  // Only its memory is used: the file has one slot, which all writes share.
	pending  atomic.Int64 // The writes that wait or run.

	// Guarded by DB.writing.
	alertUntil, restUntil, nextTrial time.Time
	trialPause                       time.Duration
	needed                           time.Duration // by the last successful trial
}

// limit returns how long a view may take whose last run was cancelled after last.
func (s *stuckViews) limit(last time.Duration) time.Duration {
	usual := min(max(maxHold, 2*s.needed), trialHold)
	if last < usual || time.Now().Before(s.nextTrial) {
		return usual
	}
	due := s.trialPause > 0
	s.trialPause = max(2*s.trialPause, firstTrial)
	if s.nextTrial = time.Now().Add(s.trialPause); due {
		return trialHold
	}
	return usual
}

type aloneKey struct{}

// guard returns write with a time limit, and the context for its operation. The view of a suspect gets
// a transaction of its own, so that no other write has to run again if it fails.
func (e engine) guard(ctx context.Context, key, view string, write viewFunc) (context.Context, func(*tx) error) {
	id := share.Key{Kind: e.kind, View: view, Key: key}
	run := func(t *tx) error {
		return e.stuck.run(ctx, id, func(ctx context.Context) error { return t.run(ctx, write) })
	}
	if e.stuck.suspects.Suspects(id) {
		return context.WithValue(ctx, aloneKey{}, true), run
	}
	return ctx, run
}

// run calls view, unless key has hung repeatedly and such keys have just had their share of the time.
// Each retry gets twice as long as the last, so a view that is merely slow succeeds.
func (s *stuckViews) run(ctx context.Context, key share.Key, view func(context.Context) error) error {
	began, last, hold := time.Now(), s.suspects.Took(key), s.limit(0)
	switch {
	case last >= 2*minHold && began.Before(s.restUntil):
		return &backends.Error{Class: backends.ErrRefused, Err: errViewResting}
	case last >= minHold:
		hold = s.limit(last)
		if hold < trialHold {
			hold = min(2*last, hold)
		}
	case began.Before(s.alertUntil):
		hold = minHold
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer time.AfterFunc(hold, func() {
		for ; ctx.Err() == nil; time.Sleep(minHold) {
			if s.pending.Load() > 1 {
				cancel(errViewTooSlow)
			}
		}
	}).Stop()
	err := view(ctx)
	took := time.Since(began)
	if err == nil {
		if s.suspects.Suspects(key) {
			s.suspects.Clear(key)
		}
		if hold == trialHold && took > maxHold {
			s.needed = took
		}
		if took > minHold { // Views are slow rather than stuck.
			s.alertUntil = time.Time{}
		}
		return nil
	}
	if errors.Is(context.Cause(ctx), errViewTooSlow) {
		err = &backends.Error{Class: backends.ErrRefused, Err: errViewTooSlow}
	}
	if !errors.Is(err, context.DeadlineExceeded) && took < maxHold/4 { // It has failed rather than hung.
		s.suspects.Suspect(key, 0)
		return err
	}
	s.suspects.Suspect(key, took)
	if s.pending.Load() > 1 {
		s.alertUntil, s.restUntil = time.Now().Add(alertTime), time.Now().Add(4*min(took, trialHold))
	}
	return err
}
