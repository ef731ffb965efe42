package projected

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/goferry/goferry/backends"
)

var (
	// ErrNotSweeping is the error of [Sweeper.Health] and [Sweeper.Live] while Run is not running.
	ErrNotSweeping = errors.New("projected: the sweeper is not running")
	// ErrLate is the error of [Health] if a view's lag exceeds the limit.
	ErrLate = errors.New("projected: the view is late")
)

// errNoRound is the error of [Sweeper.Health] until the first listing has ended.
var errNoRound = errors.New("projected: the sweeper has not finished a listing yet")

// hungAfter is how long a visit or a listing may keep running after the end of its context before [Sweeper.Live]
// fails. It is also about how long a visit waits for an earlier [Provided.Call] that has no deadline: see [ticket].
const hungAfter = time.Minute

// Health returns a check for the alerts of a service. lag asks the store how far a view is behind,
// as durable.Store.Lag does. The check fails with [ErrLate] if something has been pending for longer
// than maxAge, and with the error of lag if that fails.
//
// It asks the store. So it also notices that no process finishes views any more, and works in one
// that has no sweeper.
func Health(lag func(context.Context) (backends.Lag, error), maxAge time.Duration) func(context.Context) error {
	return func(ctx context.Context) error {
		current, err := lag(ctx)
		if err != nil || current.Age <= maxAge {
			return err
		}

		err = fmt.Errorf("%w: %d keys are pending, one of them for %v", ErrLate, current.Pending, current.Age.Round(time.Millisecond))
		if current.Entries > 0 {
			err = fmt.Errorf("%w; the backlog is %d entries", err, current.Entries)
		}
		return err
	}
}

// Health returns why the sweeper is not doing its work, or nil: it is not running, has not finished
// a listing yet, the latest listing has failed, it lists the keys of the wrong view, or a
// visit or a listing is stuck: see [Round].
// It may be called at any time. It fails during a store outage, so use it for alerts, and
// [Sweeper.Live] for a liveness probe.
func (s *Sweeper[K, ID]) Health() error {
	r := s.current.Load()
	if r == nil {
		return ErrNotSweeping
	}

	r.mu.Lock()
	defer r.mu.Unlock()

	if stuck := r.stuckLocked(); len(stuck) > 0 {
		longest := time.Since(stuck[0].Since).Round(time.Millisecond)
		return fmt.Errorf("projected: %d visits or listings of the sweeper are stuck, one for %v", len(stuck), longest)
	}
	return cmp.Or(r.wiring.mismatch(), r.listingErr)
}

// Live is a liveness probe: it fails only for what a restart can fix. That is when Run is not
// running, or when a visit or a listing has ignored the end of its context for a minute. A store or
// a view that is down or slow does not fail it. Live does no I/O and may be called at any time.
func (s *Sweeper[K, ID]) Live() error {
	r := s.current.Load()
	if r == nil {
		return ErrNotSweeping
	}

	r.mu.Lock()
	defer r.mu.Unlock()

	isListing := !r.listingProgress.IsZero()
	if isListing && time.Since(r.listingProgress)-r.listingAllowance > hungAfter {
		return errors.New("projected: the listing of the sweeper ignores the end of its context")
	}

	for _, since := range r.running {
		if time.Since(since)-r.Timeout > hungAfter {
			return errors.New("projected: a visit of the sweeper ignores the end of its context: " +
				"the view's function or a call of the store has not returned")
		}
	}
	return nil
}
