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
	// ErrNotSweeping is the error of [Sweeper.Health] and [Sweeper.Live] while [Sweeper.Run] is not
	// running.
	ErrNotSweeping = errors.New("projected: the sweeper is not running")

	// ErrLate means that a key has been pending for too long: see [Health].
	ErrLate = errors.New("projected: the view is late")
)

// errNoRound is the error of [Sweeper.Health] until the first listing has ended.
var errNoRound = errors.New("projected: the sweeper has not finished a listing yet")

// hungAfter is how long a visit or a listing may keep running after the end of its context before [Sweeper.Live]
// fails. It is also about how long a visit waits for an earlier [Provided.Call] that has no deadline: see [ticket].
const hungAfter = time.Minute

// Health returns a check that fails with [ErrLate] if any key has been pending for longer than maxAge.
// Alert on it, because a view that is down gives callers no error:
//
//	check := projected.Health(store.Lag, 5*time.Minute)
//	...
//	err := check(ctx)
//
// The first argument is a function that asks the store how far the view is behind. For a bundled store,
// pass its method Lag. If that function fails, the check returns its error.
//
// A busy key can cause a false alarm if your projection writes the view and clears the marker in two
// separate writes. If a new commit comes between those two writes every time, the record stays pending
// although its view advances. A store's Lag reports how long the record has been pending, so the check
// fails. If you have such keys, write a lag function that compares the view's version with the record's
// version, and leaves out the keys whose views keep up.
//
// Because the check asks the store, it works in any process, and also notices that no sweeper is
// running anywhere. [Sweeper.Health] knows only about one sweeper.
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

// Health returns nil if the sweeper is working, and otherwise one of these reasons:
//
//   - Run is not running, or has not finished its first scan.
//   - The latest scan has failed.
//   - A visit or a scan is stuck: see [Round].Stuck.
//   - The sweeper scans for the keys of a [LogView] that its pipeline does not project.
//
// A visit that fails is not among the reasons, so use the package's function [Health] to notice a view
// that is down. Sweeper.Health fails during an outage of the store, which a restart would not fix. So
// use it for alerts, and use [Sweeper.Live] for a liveness probe. Both may be called at any time.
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

// Live is for a liveness probe, and fails only if a restart can help: Run is not running, or a visit or
// a scan is still running a minute after its context has ended. A store or a view that is down or slow
// does not fail it. Live does no I/O, and may be called at any time.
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
