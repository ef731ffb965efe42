package sqlite

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/stable/hint"
	"github.com/goferry/goferry/internal/stable/share"
)

var (
	errViewTooSlow = fmt.Errorf("the view has exceeded its time (see Config.ViewTimeout): %w", context.DeadlineExceeded)
	errViewPaused  = errors.New("the view has timed out while other writes waited, and is retried later")
)

// A timeout that other writes have waited for is paid off in payback times its length, so timeouts take a
// fifth of the writer's time. A view is paused while it owes more than grace of them. The keys that have
// timed out have one debt together, and no grace.
const payback, grace = 4, 2

type viewFunc = func(ctx context.Context, tx any) error

// stuckViews bounds the time for which views that hang hold the only writing connection.
type stuckViews struct {
	timeout  time.Duration // Config.ViewTimeout
	suspects *share.Gate   // Only its memory is used: the file has one slot, which all writes share.
	pending  atomic.Int64  // The writes that wait or run.

	mu      sync.Mutex
	paidOff map[share.Key]time.Time // guarded by mu; by view, and with the zero Key for the keys that have timed out
}

// terms returns how long the view of key may run, and whose debt its timeout becomes. It fails if that is
// too large already.
func (s *stuckViews) terms(key share.Key) (limit time.Duration, debtor share.Key, err error) {
	limit, debtor, credit := s.timeout, share.Key{Kind: key.Kind, View: key.View}, grace*payback*s.timeout
	if s.suspects.Took(key) > 0 {
		limit, debtor, credit = hint.CatchUpFactor*s.timeout, share.Key{}, 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if paidOff, owes := s.paidOff[debtor]; owes && time.Until(paidOff) > credit {
		err = &backends.Error{Class: backends.ErrRefused, Err: errViewPaused}
	}
	return limit, debtor, err
}

func (s *stuckViews) charge(debtor share.Key, took time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.paidOff[debtor] = time.Now().Add(max(0, time.Until(s.paidOff[debtor])) + payback*took)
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

// guard returns write as the guardedView of key.
func (e engine) guard(ctx context.Context, key, view string, write viewFunc) guardedView {
	id := share.Key{Kind: e.kind, View: view, Key: key}
	run := func(t *tx) error {
		return e.stuck.run(hint.WithViewTimeout(ctx, e.stuck.timeout), id, func(ctx context.Context) error { return t.run(ctx, write) })
	}
	_, _, paused := e.stuck.terms(id)
	return guardedView{view, run, e.stuck.suspects.Suspects(id), paused}
}

// run calls view unless it is paused. A failure sets key apart, and a success ends that.
func (s *stuckViews) run(ctx context.Context, key share.Key, view func(context.Context) error) error {
	limit, debtor, err := s.terms(key)
	if err != nil {
		return err
	}
	began := time.Now()
	limited, cancel := context.WithCancel(ctx) // Not a deadline, of which projected.InTx would give the view half.
	defer cancel()
	defer time.AfterFunc(limit, cancel).Stop()
	if err = view(limited); err == nil {
		s.suspects.Clear(key)
		return nil
	}
	took := time.Since(began)
	if took >= limit {
		err = &backends.Error{Class: backends.ErrRefused, Err: errViewTooSlow}
		s.suspects.Suspect(key, took)
	} else if ctx.Err() == nil { // The end of the caller's context says nothing about the key.
		s.suspects.Suspect(key, 0)
	}
	if errors.Is(err, context.DeadlineExceeded) && s.pending.Load() > 1 {
		s.charge(debtor, min(took, limit)) // Or a view that ignores its context would be paused long after it works again.
	}
	return err
}
