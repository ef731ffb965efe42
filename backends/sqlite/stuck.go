package sqlite

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/stable/hint"
	"github.com/goferry/goferry/internal/stable/share"
)

var errViewTooSlow = fmt.Errorf("the view has exceeded its time (see Config.ViewTimeout): %w", context.DeadlineExceeded)

type viewFunc = func(ctx context.Context, tx any) error

// stuckViews bounds the time for which views that hang hold the only writing connection. It limits each
// attempt, and pauses decides when the next may begin.
type stuckViews struct {
	timeout  time.Duration // Config.ViewTimeout
	suspects *share.Gate   // Only its memory is used: the file has one slot, which all writes share.
	pending  atomic.Int64  // The writes that wait or run.
	pauses   *pauses
}

// attempt is one run of a view for a key.
type attempt struct {
	key   share.Key
	limit time.Duration
	long  bool // The key has timed out before, so it gets the time to catch up.
}

// admit returns the next attempt of key, and an error if that has to wait.
func (s *stuckViews) admit(key share.Key) (attempt, error) {
	next := attempt{key: key, limit: s.timeout}
	if s.suspects.Took(key) > 0 {
		next.limit = hint.CatchUpFactor * s.timeout
		next.long = true
	}

	if err := s.pauses.check(next); err != nil {
		return next, &backends.Error{Class: backends.ErrRefused, Err: err}
	}
	return next, nil
}

// guardedView is the function of a view, with a time limit, as part of a write.
type guardedView struct {
	name string
	run  func(*tx) error
	// apart keeps the write out of shared transactions, so that no other write has to run again if the view fails.
	apart bool
	// paused is the error of the write if it must not run at all, because it would only roll back the others.
	paused error
}

func (e engine) viewKey(key, view string) share.Key {
	return share.Key{Kind: e.kind, View: view, Key: key}
}

// guard returns write as the guardedView of key.
func (e engine) guard(ctx context.Context, key, view string, write viewFunc) guardedView {
	id := e.viewKey(key, view)
	run := func(t *tx) error {
		return e.stuck.run(hint.WithViewTimeout(ctx, e.stuck.timeout), id, func(ctx context.Context) error { return t.run(ctx, write) })
	}
	_, paused := e.stuck.admit(id)
	return guardedView{view, run, e.stuck.suspects.Suspects(id), paused}
}

// run calls view unless it is paused. A failure sets key apart, and a success ends that.
func (s *stuckViews) run(ctx context.Context, key share.Key, view func(context.Context) error) error {
	attempt, err := s.admit(key)
	if err != nil {
		return err
	}

	began := time.Now()
	limited, cancel := context.WithCancel(ctx) // Not a deadline, of which projected.InTx would give the view half.
	defer cancel()
	defer time.AfterFunc(attempt.limit, cancel).Stop()

	err = view(limited)
	if err == nil {
		s.suspects.Clear(key)
		s.pauses.succeeded(key)
		return nil
	}

	took := time.Since(began)
	if took >= attempt.limit {
		err = &backends.Error{Class: backends.ErrRefused, Err: errViewTooSlow}
		s.suspects.Suspect(key, took)
	} else if ctx.Err() == nil { // The end of the caller's context says nothing about the key.
		s.suspects.Suspect(key, 0)
	}

	if errors.Is(err, context.DeadlineExceeded) {
		othersWaited := s.pending.Load() > 1
		s.pauses.timedOut(attempt, took, othersWaited)
	}
	return err
}
