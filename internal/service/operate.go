package service

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// Live is the liveness probe. It fails if the service is closed, if the lanes or a sweeper hang, or if the database
// has stopped writing. It does no I/O.
//
// An outage of the database does not fail it, because restarting the process would not help.
func (s *Service) Live() error {
	if s.background.Err() != nil {
		return ferry.ErrClosed
	}
	if err := s.lanes.Live(); err != nil {
		return fmt.Errorf("goferry: %w", err)
	}

	for _, sw := range s.sweepers {
		// A sweeper that is not sweeping may still be starting.
		if err := sw.Live(); err != nil && !errors.Is(err, projected.ErrNotSweeping) {
			return fmt.Errorf("goferry: view %q: %w", sw.view, err)
		}
	}
	return s.checkWriting()
}

// Health is the check for alerts. It returns all problems that it finds with the database, state versions, retention,
// the routes of other builds, views that are no longer registered, and views that lag by more than maxLag.
func (s *Service) Health(ctx context.Context, maxLag time.Duration) error {
	// Check that the database can be read. With a poller, the call of s.Lag below already does that.
	if s.poller == nil {
		if _, err := s.Store.Read(ctx, reservedPrefix+"health"); err != nil {
			return fmt.Errorf("goferry: %w", err)
		}
	}

	lags, lagErr := s.Lag(ctx)
	errs := []error{
		s.checkWriting(),
		s.checkUnusableKey(ctx),
		s.checkRetention(ctx, maxLag),
		s.checkRegistrations(ctx),
		lagErr,
	}

	// Sort the views, so that the same problems always give the same text.
	for _, view := range slices.Sorted(maps.Keys(lags)) {
		polledLag := func(context.Context) (backends.Lag, error) { return lags[view], nil }
		if err := projected.Health(polledLag, maxLag)(ctx); err != nil {
			errs = append(errs, fmt.Errorf("goferry: %s: %w", s.describeView(view), err))
		}
	}
	return errors.Join(errs...)
}

// Lag returns the backlog of each view across all processes, by name.
//
// Messages, routes and due timers are included under their checkpoint names, which start with "goferry:".
// That covers the routes and timers that only other builds have.
func (s *Service) Lag(ctx context.Context) (map[string]backends.Lag, error) {
	others, err := s.leftoverViews(ctx)
	if err != nil {
		return nil, err
	}
	return s.pollLags(ctx, slices.Concat(others, s.views)...)
}

// lagOf returns a function that polls the lag of one view, for [Pipeline].Lags.
func (s *Service) lagOf(view envelope.View) func(context.Context) (backends.Lag, error) {
	return func(ctx context.Context) (backends.Lag, error) {
		lags, err := s.pollLags(ctx, view)
		return lags[view.Name], err
	}
}

// pollLags returns the lag of views by name, in the cheapest way that the database has. Use it only for monitoring:
// during a failover the result may miss the commits of other processes.
func (s Storage) pollLags(ctx context.Context, views ...envelope.View) (map[string]backends.Lag, error) {
	if s.poller == nil {
		return s.readLags(ctx, views...)
	}

	names := make([]string, len(views))
	for i, view := range views {
		names[i] = view.Name
	}

	polled, err := s.poller.PollLags(ctx, names)
	timers := slices.Index(names, envelope.TimersView)
	if err == nil && timers >= 0 {
		// The timers are in another namespace, which the poll does not cover.
		polled[timers], err = views[timers].Lag(s.Store, ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("goferry: lag: %w", err)
	}

	lags := make(map[string]backends.Lag, len(views))
	for i, name := range names {
		lags[name] = polled[i]
	}
	return lags, nil
}

// readLags returns the lag of views by name. It includes every commit that any process had acknowledged before
// the call.
//
// It makes at least one call to the database for each view.
func (s Storage) readLags(ctx context.Context, views ...envelope.View) (map[string]backends.Lag, error) {
	lags := make(map[string]backends.Lag, len(views))
	for _, view := range views {
		lag, err := view.Lag(s.Store, ctx)
		if err != nil {
			return nil, fmt.Errorf("goferry: view %q: %w", view.Name, err)
		}
		lags[view.Name] = lag
	}
	return lags, nil
}

// WaitIdle blocks until all messages are applied and all views have caught up, or ctx ends.
//
// It polls the store, so it also covers the work of other processes. It fails at once with a permanent error, and
// treats any other error as a reason to poll again.
func (s *Service) WaitIdle(ctx context.Context) error {
	backoff := schedule.Exponential(time.Millisecond).Capped(100 * time.Millisecond)
	_, err := schedule.Retry(ctx, backoff, func(ctx context.Context) (struct{}, error) {
		return struct{}{}, s.checkIdle(ctx)
	})
	return err
}

// checkIdle returns nil if no view has a pending key, and otherwise the reason to keep waiting.
func (s *Service) checkIdle(ctx context.Context) error {
	if s.background.Err() != nil {
		return ferry.ErrClosed
	}
	views, err := s.activeViews(ctx)
	if err != nil {
		return err
	}

	// pollLags would be cheaper than readLags, but could miss a commit, and so end the wait too early.
	commitsBefore := s.commits.Load()
	lags, err := s.readLags(ctx, views...)
	if err != nil {
		return err
	}
	for name, lag := range lags {
		if lag.Pending > 0 {
			return fmt.Errorf("goferry: view %q: %d keys are pending", name, lag.Pending)
		}
	}

	// The views are read one after another, so a commit may have given work to a view that was already read.
	if s.commits.Load() != commitsBefore {
		return errors.New("goferry: commands are still being committed")
	}
	return nil
}
