package sqlite

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/base/hint"
	"github.com/goferry/goferry/internal/store/share"
)

var errViewTooSlow = hint.ViewTooSlow(context.DeadlineExceeded)

// stuckViews bounds the time for which hanging views hold the only writing connection. It limits the length of each
// attempt (one run of a view for a key), and the field backoffs decides when the next may begin.
type stuckViews struct {
	timeout  time.Duration // Config.ViewTimeout
	pending  atomic.Int64  // The number of writes that are waiting or running.
	backoffs *backoffs

	// suspects remembers the keys whose view has failed and not succeeded since. If the failure was a timeout, it also
	// remembers how long the view ran. A share.Gate can limit concurrency too, but that is unused here, because all
	// writes share one connection.
	suspects *share.Gate
}

// attempt is one run of a view for a key.
type attempt struct {
	key   share.Key
	limit time.Duration // After this time the view's context is cancelled.
	long  bool          // The key has timed out before, so it gets a longer limit in which to catch up.
}

// admit returns the next attempt of key, and an error if a backoff forbids that attempt for now.
func (s *stuckViews) admit(key share.Key) (attempt, error) {
	next := attempt{key: key, limit: s.timeout}
	timedOutBefore := s.suspects.Took(key) > 0
	if timedOutBefore {
		next.limit = hint.CatchUpFactor * s.timeout
		next.long = true
	}

	if err := s.backoffs.check(next); err != nil {
		return next, &backends.Error{Class: backends.ErrRefused, Err: err}
	}
	return next, nil
}

// guardedView is a transactional view that is ready to run for one key, as part of a write.
type guardedView struct {
	name string
	// run runs the view's function in the given transaction, with a time limit.
	run func(*tx) error
	// isolated keeps the write out of shared transactions, so that no other write has to run again if the view fails.
	// It is set if the view's last run for this key has failed (see stuckViews.suspects).
	isolated bool
	// backoffErr is set during a backoff of the key or the view. The write then fails with this error before it is queued,
	// because inside a transaction it would only roll back the other writes.
	backoffErr error
}

// viewKey returns the key under which stuckViews tracks one view of one key.
func (e engine) viewKey(key, view string) share.Key {
	return share.Key{Kind: e.kind, View: view, Key: key}
}

// guard wraps the function of view in the time limits and backoffs that apply to key.
func (e engine) guard(ctx context.Context, key string, view backends.TxView) guardedView {
	id := e.viewKey(key, view.Name)
	run := func(t *tx) error {
		return e.stuck.run(ctx, id, func(ctx context.Context) error { return t.runView(ctx, view, e.stuck.timeout) })
	}

	_, backoffErr := e.stuck.admit(id)
	return guardedView{name: view.Name, run: run, isolated: e.stuck.suspects.Suspects(id), backoffErr: backoffErr}
}

// run calls view with a time limit, and records the outcome: a failure adds key to s.suspects, and a success removes
// it. Although guard has checked the backoffs, run checks them again, because one may have begun while the write was
// queued.
func (s *stuckViews) run(ctx context.Context, key share.Key, view func(context.Context) error) error {
	attempt, err := s.admit(key)
	if err != nil {
		return err
	}

	// A timer enforces the limit. With a context deadline the view would get only half of the limit, because
	// projected.InTx keeps half of a context's remaining time for the work that follows the view.
	began := time.Now()
	limited, cancel := context.WithCancel(ctx)
	defer cancel()
	timer := time.AfterFunc(attempt.limit, cancel)
	defer timer.Stop()

	err = view(limited)
	if err == nil {
		s.suspects.Clear(key)
		s.backoffs.succeeded(key)
		return nil
	}

	took := time.Since(began)
	if took >= attempt.limit {
		err = &backends.Error{Class: backends.ErrRefused, Err: errViewTooSlow}
		s.suspects.Suspect(key, took)
	} else if ctx.Err() == nil { // If the submitter's context has ended, the key is not to blame.
		s.suspects.Suspect(key, 0)
	}

	if errors.Is(err, context.DeadlineExceeded) {
		othersWaited := s.pending.Load() > 1
		s.backoffs.timedOut(attempt, took, othersWaited)
	}
	return err
}
