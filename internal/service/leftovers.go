package service

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/stable/stuck"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// leftovers is the work of other builds for which this build has no view. A route's stored commands wait
// for a build that has the route, so they are only reported. Timers need no route, so they are fired.
type leftovers struct {
	routes  []string // the checkpoint names of the routes that this build lacks
	dropped []string // the checkpoint names of this build's routes that another process has dropped
	timers  bool     // This build has no route, and another has scheduled timers.
	found   time.Time
}

// leftoversEvery is how long the result of a search for leftovers is used.
const leftoversEvery = time.Minute

// findLeftovers returns the last result, unless that is too old.
func (s *Service) findLeftovers(ctx context.Context) (_ leftovers, err error) {
	defer failure.Recover(&err)
	if last := s.leftovers.Load(); last != nil && time.Since(last.found) < leftoversEvery {
		return *last, nil
	}

	left := leftovers{found: time.Now()}
	log, err := s.anyLog(ctx) // A registered view has a checkpoint in every log.
	if err != nil {
		return left, err
	}
	for _, mark := range log.Marks {
		if strings.HasPrefix(mark.View, envelope.RoutePrefix) && s.checkView(mark.View) != nil {
			left.routes = append(left.routes, mark.View)
		}
	}

	for _, r := range s.router.Routes {
		if _, registered := log.Mark(r.View()); log.Len > 0 && !registered {
			left.dropped = append(left.dropped, r.View())
		}
	}

	if len(s.router.Routes) == 0 {
		slot, err := s.slots().anyLog(ctx)
		if err != nil {
			return left, err
		}
		_, left.timers = slot.Mark(envelope.TimersView)
	}

	s.leftovers.Store(&left)
	return left, nil
}

func (s *Service) slots() Storage { return s.namespace(envelope.TimersOf(s.model.Name)) }

// activeViews returns the views of this build, and the timers that it fires for other builds.
func (s *Service) activeViews(ctx context.Context) ([]envelope.View, error) {
	if len(s.router.Routes) > 0 {
		return s.views, nil
	}

	left, err := s.findLeftovers(ctx)
	if err != nil {
		return s.views, fmt.Errorf("goferry: look for timers: %w", err)
	}
	if !left.timers {
		return s.views, nil
	}

	lag := func(_ envelope.Store, ctx context.Context) (backends.Lag, error) {
		return envelope.TimerLag(s.slots().Store, ctx)
	}
	return append([]envelope.View{{Name: envelope.TimersView, Lag: lag}}, s.views...), nil
}

// fireLeftTimers waits until there are timers, and then fires them until ctx ends. It is for a build
// without routes, which would otherwise list the slots every second for nothing.
func (s *Service) fireLeftTimers(ctx context.Context) {
	for {
		search, cancel := context.WithTimeout(ctx, leftoversEvery)
		left, _ := s.findLeftovers(search) // Health reports an error.
		cancel()

		if left.timers {
			break
		}
		if schedule.Sleep(ctx, leftoversEvery) != nil {
			return
		}
	}

	router := *s.router // The fields of a running router must not change.
	timers, _ := router.Timers()
	s.tuneSweeper(timers.Sweeper, envelope.TimersView)

	var running sync.WaitGroup
	running.Go(router.Start(ctx))
	_ = timers.Sweeper.Run(ctx) // It ends only with its context.
	running.Wait()
}

// checkLeftRoutes fails if a route that this build lacks is late, as it is when no process has it any more,
// or if one that it has was dropped.
func (s *Service) checkLeftRoutes(ctx context.Context, maxLag time.Duration) error {
	left, err := s.findLeftovers(ctx)
	if err != nil {
		return fmt.Errorf("goferry: look for the routes of other builds: %w", err)
	}

	var errs []error
	for _, view := range left.dropped {
		errs = append(errs, fmt.Errorf("goferry: view %q was dropped, so its commands wait until this process is restarted", view))
	}
	for _, view := range left.routes {
		lag := func(ctx context.Context) (backends.Lag, error) { return s.Logs.Lag(ctx, view) }
		if err := projected.Health(lag, maxLag)(ctx); err != nil {
			errs = append(errs, fmt.Errorf("goferry: view %q, which this build lacks (run a build that has it, or call DropView): %w", view, err))
		}
	}
	return errors.Join(errs...)
}

// checkDelivered fails with [backends.ErrHeldUp] if an entry stores a command that the route has not passed.
func (s *Service) checkDelivered(ctx context.Context, view string) error {
	return stuck.Outbox{Store: s.Store, Namespace: s.model.Name, View: view}.Each(ctx, func(c stuck.Command) error {
		if c.ID == "" { // The entry was committed without the route.
			return nil
		}
		return fmt.Errorf("%w: %q has not delivered the commands of %s at offset %d: run a build that has the route, even an empty one",
			backends.ErrHeldUp, view, failure.Quote(c.Key), c.Offset)
	})
}
