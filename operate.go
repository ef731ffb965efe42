package goferry

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// Live is a liveness probe. It fails after Close, if background work has ignored its deadline for a
// minute, if commands have done so and none makes progress (see [ferry.Ferry.Live]), or if the
// database has stopped writing until it is reopened, as with sqlite.ErrStopped. It does no I/O, and
// stays healthy during a database outage.
func (s *Service[S, C, E]) Live() error {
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

// Health is a check for alerts. It fails if the database cannot be read or has stopped writing, and with
// [projected.ErrLate] if an entry or a message has been waiting for a view for longer than maxLag.
// The error names the view; ferryctl pending lists the keys and causes. It also reports failures of [Retention].
func (s *Service[S, C, E]) Health(ctx context.Context, maxLag time.Duration) error {
	if _, err := s.store.Read(ctx, reserved+"health"); err != nil {
		return fmt.Errorf("goferry: %w", err)
	}
	errs := []error{s.checkWriting(), s.checkRetention(ctx, maxLag)}
	for _, view := range s.views {
		if err := projected.Health(s.lagOf(view), maxLag)(ctx); err != nil {
			errs = append(errs, fmt.Errorf("goferry: view %q: %w", view.Name, err))
		}
	}
	return errors.Join(errs...)
}

// Lag returns the backlog of each view across all processes, by name. Messages are listed as
// "goferry:messages".
func (s *Service[S, C, E]) Lag(ctx context.Context) (map[string]backends.Lag, error) {
	lags := make(map[string]backends.Lag, len(s.views))
	for _, view := range s.views {
		lag, err := view.Lag(s.store, ctx)
		if err != nil {
			return nil, fmt.Errorf("goferry: view %q: %w", view.Name, err)
		}
		lags[view.Name] = lag
	}
	return lags, nil
}

func (s *Service[S, C, E]) lagOf(view envelope.View) func(context.Context) (backends.Lag, error) {
	return func(ctx context.Context) (backends.Lag, error) { return view.Lag(s.store, ctx) }
}

// WaitIdle blocks until all messages are applied and all views have caught up, or ctx ends. It is
// for tests and batch jobs: a service under constant load is never idle.
func (s *Service[S, C, E]) WaitIdle(ctx context.Context) error {
	poll := schedule.Exponential(time.Millisecond).Capped(100 * time.Millisecond)
	_, err := schedule.Retry(ctx, poll, func(ctx context.Context) (struct{}, error) { return struct{}{}, s.checkIdle(ctx) })
	return err
}

func (s *Service[S, C, E]) checkIdle(ctx context.Context) error {
	if s.life.Err() != nil {
		return ferry.ErrClosed
	}
	before := s.commits.Load()
	lags, err := s.Lag(ctx)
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
