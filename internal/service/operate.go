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
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

func (s *Service) Live() error {
	if s.life.Err() != nil {
		return ferry.ErrClosed
	}
	if err := s.lanes.Live(); err != nil {
		return fmt.Errorf("goferry: %w", err)
	}
	for _, sw := range s.sweepers {
		if err := sw.Live(); err != nil && !errors.Is(err, projected.ErrNotSweeping) { // It may still be starting.
			return fmt.Errorf("goferry: view %q: %w", sw.view, err)
		}
	}
	return s.checkWriting()
}

func (s *Service) Health(ctx context.Context, maxLag time.Duration) error {
	if s.poller == nil { // A poll is a read already.
		if _, err := s.Store.Read(ctx, reserved+"health"); err != nil {
			return fmt.Errorf("goferry: %w", err)
		}
	}
	lags, err := s.Lag(ctx)
	errs := []error{s.checkWriting(), s.checkVersions(ctx), s.checkRetention(ctx, maxLag), s.checkLeftRoutes(ctx, maxLag), err}
	for _, view := range slices.Sorted(maps.Keys(lags)) {
		known := func(context.Context) (backends.Lag, error) { return lags[view], nil }
		if err := projected.Health(known, maxLag)(ctx); err != nil {
			errs = append(errs, fmt.Errorf("goferry: view %q: %w", view, err))
		}
	}
	return errors.Join(errs...)
}

func (s *Service) Lag(ctx context.Context) (map[string]backends.Lag, error) {
	views, err := s.activeViews(ctx)
	if err != nil {
		return nil, err
	}
	return s.pollLags(ctx, views...)
}

func (s *Service) lagOf(view envelope.View) func(context.Context) (backends.Lag, error) {
	return func(ctx context.Context) (backends.Lag, error) {
		lags, err := s.pollLags(ctx, view)
		return lags[view.Name], err
	}
}

// pollLags is readLags in the cheapest way that the database has.
func (s Storage) pollLags(ctx context.Context, views ...envelope.View) (map[string]backends.Lag, error) {
	if s.poller == nil {
		return s.readLags(ctx, views...)
	}
	names := make([]string, len(views))
	for i, view := range views {
		names[i] = view.Name
	}
	polled, err := s.poller.PollLags(ctx, names)
	if i := slices.Index(names, envelope.TimersView); i >= 0 && err == nil { // They are in another namespace.
		polled[i], err = views[i].Lag(s.Store, ctx)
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

// readLags includes every commit that any process had acknowledged before the call.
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

func (s *Service) WaitIdle(ctx context.Context) error {
	poll := schedule.Exponential(time.Millisecond).Capped(100 * time.Millisecond)
	_, err := schedule.Retry(ctx, poll, func(ctx context.Context) (struct{}, error) { return struct{}{}, s.checkIdle(ctx) })
	return err
}

func (s *Service) checkIdle(ctx context.Context) error {
	if s.life.Err() != nil {
		return ferry.ErrClosed
	}
	views, err := s.activeViews(ctx)
	if err != nil {
		return err
	}
	before := s.commits.Load()
	lags, err := s.readLags(ctx, views...)
	for name, lag := range lags {
		if lag.Pending > 0 {
			return fmt.Errorf("goferry: view %q: %d keys are pending", name, lag.Pending)
		}
	}
	if err == nil && s.commits.Load() != before {
		return errors.New("goferry: commands are still being committed")
	}
	return err
}
