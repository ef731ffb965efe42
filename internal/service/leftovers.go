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

// leftovers describes how the routes and timers in the store differ from this build's, as they do while a route
// is being added or removed.
//
// The stored commands of a route wait for a build that has the route, so this build only reports them in Health.
// Timers need no route, so this build fires them.
type leftovers struct {
	unknownRoutes []string // the checkpoint names of registered routes that this build lacks
	droppedRoutes []string // the checkpoint names of this build's routes that another process has dropped
	timers        bool     // This build has no route, and another build has scheduled timers.
	searchedAt    time.Time
}

// leftoversMaxAge is how long the result of a search for leftovers is used.
const leftoversMaxAge = time.Minute

// findLeftovers searches the store for leftovers, unless the last result is recent enough.
//
// A search reads the checkpoints of one log. In a build without routes it also reads those of one log of timers: see
// [Service.timerBuckets]. Concurrent calls of findLeftovers may each search, and the last one to finish sets the
// result.
func (s *Service) findLeftovers(ctx context.Context) (_ leftovers, err error) {
	defer failure.Recover(&err)

	if last := s.leftovers.Load(); last != nil && time.Since(last.searchedAt) < leftoversMaxAge {
		return *last, nil
	}

	found := leftovers{searchedAt: time.Now()}
	log, err := s.anyLog(ctx) // A registered view has a checkpoint in every log.
	if err != nil {
		return found, err
	}

	for _, mark := range log.Marks {
		if strings.HasPrefix(mark.View, envelope.RoutePrefix) && !s.hasView(mark.View) {
			found.unknownRoutes = append(found.unknownRoutes, mark.View)
		}
	}

	// Open has registered this build's routes, so one without a checkpoint has been dropped since. If there is no
	// log at all, nothing can be concluded.
	for _, r := range s.router.Routes {
		_, registered := log.Mark(r.View())
		if log.Len > 0 && !registered {
			found.droppedRoutes = append(found.droppedRoutes, r.View())
		}
	}

	// A build with routes fires all timers anyway, so only a build without them has to look.
	if len(s.router.Routes) == 0 {
		bucket, err := s.timerBuckets().anyLog(ctx)
		if err != nil {
			return found, err
		}
		_, found.timers = bucket.Mark(envelope.TimersView)
	}

	s.leftovers.Store(&found)
	return found, nil
}

// timerBuckets returns the namespace in which the timers of the service wait. Each of its logs is a bucket with
// the timers of one span of time: see [envelope.Slot].
func (s *Service) timerBuckets() Storage {
	return s.namespace(envelope.TimersOf(s.model.Name))
}

// activeViews returns the views whose lag this process reports: the views of this build, and the timers if it
// fires them for other builds.
func (s *Service) activeViews(ctx context.Context) ([]envelope.View, error) {
	if len(s.router.Routes) > 0 {
		return s.views, nil // They include the timers.
	}

	found, err := s.findLeftovers(ctx)
	if err != nil {
		return s.views, fmt.Errorf("goferry: look for timers: %w", err)
	}
	if !found.timers {
		return s.views, nil
	}

	// Callers only read the lag of this view, so it needs no other functions.
	lag := func(_ envelope.Store, ctx context.Context) (backends.Lag, error) {
		return envelope.TimerLag(s.timerBuckets().Store, ctx)
	}
	return append([]envelope.View{{Name: envelope.TimersView, Lag: lag}}, s.views...), nil
}

// fireLeftoverTimers fires the timers of other builds until ctx ends. It is for a build without routes. It starts the
// sweeper of the timers only once there are timers, because that sweeper queries the store every second.
func (s *Service) fireLeftoverTimers(ctx context.Context) {
	if err := s.waitForLeftoverTimers(ctx); err != nil {
		return
	}

	router := *s.router // Timers modifies its router, and s.router is already running.
	timers, _ := router.Timers()
	s.configureSweeper(timers.Sweeper, envelope.TimersView)

	var running sync.WaitGroup
	running.Go(router.Start(ctx))
	_ = timers.Sweeper.Run(ctx) // Run ends only with its context.
	running.Wait()
}

// waitForLeftoverTimers blocks until a search finds timers of other builds. It fails only if ctx ends.
func (s *Service) waitForLeftoverTimers(ctx context.Context) error {
	for {
		searchCtx, cancel := context.WithTimeout(ctx, leftoversMaxAge)
		found, _ := s.findLeftovers(searchCtx) // Health searches too, and reports any error.
		cancel()

		if found.timers {
			return nil
		}
		if err := schedule.Sleep(ctx, leftoversMaxAge); err != nil {
			return err
		}
	}
}

// checkLeftoverRoutes fails if one of this build's routes was dropped. It also fails if a route that this build
// lacks lags by more than maxLag, as it does when no process has that route any more.
func (s *Service) checkLeftoverRoutes(ctx context.Context, maxLag time.Duration) error {
	found, err := s.findLeftovers(ctx)
	if err != nil {
		return fmt.Errorf("goferry: look for the routes of other builds: %w", err)
	}

	var errs []error
	for _, view := range found.droppedRoutes {
		errs = append(errs, fmt.Errorf("goferry: view %q was dropped, so its commands wait until this process is restarted", view))
	}

	for _, view := range found.unknownRoutes {
		lag := func(ctx context.Context) (backends.Lag, error) { return s.Logs.Lag(ctx, view) }
		if err := projected.Health(lag, maxLag)(ctx); err != nil {
			errs = append(errs, fmt.Errorf("goferry: view %q, which this build lacks (run a build that has it, or call DropView): %w", view, err))
		}
	}
	return errors.Join(errs...)
}

// checkDelivered fails with [backends.ErrHeldUp] if an entry beyond the checkpoint of a route stores a command for that
// route. The parameter view is the route's checkpoint name.
//
// DropView calls it, because without the checkpoint nothing would record that those commands are still to be sent.
func (s *Service) checkDelivered(ctx context.Context, view string) error {
	outbox := stuck.Outbox{Store: s.Store, Namespace: s.model.Name, View: view}
	return outbox.Each(ctx, func(c stuck.Command) error {
		if c.ID == "" {
			return nil // A build without the route has committed the entry, so it stores no command.
		}
		return fmt.Errorf("%w: %q has not delivered the commands of %s at offset %d: run a build that has the route, even an empty one",
			backends.ErrHeldUp, view, failure.Quote(c.Key), c.Offset)
	})
}
