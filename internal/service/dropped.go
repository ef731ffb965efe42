package service

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/facts"
	"github.com/goferry/goferry/internal/service/route"
	"github.com/goferry/goferry/schedule"
)

// This file brings back the routes that were dropped. Open does that for all routes of its build. A running process
// does it for the routes on which it is sending commands, because dropping one of those was a mistake: without a
// checkpoint, nothing delivers its new commands, or keeps retention from trimming them. An idle route stays dropped,
// so that a deployment which removes it may drop it before the last old process has stopped. So does a route that
// may have been renamed. See internal/service/DESIGN.md#dropped-routes.

const (
	// restoreInterval is how often a process checks its routes if no commit asks for that. It also limits one check. A
	// commit misses a drop that comes just after it, and shows nothing if its response is lost.
	restoreInterval = time.Minute
	// restorePause is the shortest time between two checks.
	restorePause = time.Second
)

// sendingRoutes tracks the active routes of this process. A route is active from a command until a check, at least
// restoreInterval later, has found it registered. By then the command's commit has ended, so any later drop has seen it.
//
// It is usable once watch has returned. Its times are durations since began.
type sendingRoutes struct {
	views   []string      // the checkpoint names of all routes
	missing chan struct{} // gets a signal when a commit has found no checkpoint of an active route

	began      time.Time
	checkAfter []atomic.Int64 // by the index in views: restoreInterval after the route's last command, or zero
	checkedAt  atomic.Int64   // when the last successful check began
}

func (s *sendingRoutes) now() int64 { return int64(time.Since(s.began)) }

// watch wraps the rules of routes so that they report to s, and returns routes.
func (s *sendingRoutes) watch(routes []route.Route) []route.Route {
	s.began = time.Now()
	s.checkAfter = make([]atomic.Int64, len(routes))
	s.missing = make(chan struct{}, 1)

	for i, r := range routes {
		s.views = append(s.views, r.View())
		routes[i].Rule = func(key string, row envelope.Row) ([]route.Send, error) {
			sends, err := r.Rule(key, row)
			if len(sends) > 0 {
				s.checkAfter[i].Store(s.now() + int64(restoreInterval))
			}
			return sends, err
		}
	}
	return routes
}

// active yields the checkpoint names of the active routes.
func (s *sendingRoutes) active(yield func(view string) bool) {
	for i, view := range s.views {
		if s.checkAfter[i].Load() > s.checkedAt.Load() && !yield(view) {
			return
		}
	}
}

// committed asks for a check if the result of a commit lacks the checkpoint of an active route.
func (s *sendingRoutes) committed(stored envelope.Log) {
	for view := range s.active {
		if !envelope.Unregistered(stored, view) {
			continue
		}

		select {
		case s.missing <- struct{}{}:
		default:
		}
	}
}

// keepRoutesRegistered calls [Service.restoreRoutes] until ctx ends.
func (s *Service) keepRoutesRegistered(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.sending.missing:
		case <-time.After(restoreInterval):
		}

		_ = s.restoreRoutes(ctx) // Health reports a route that stays dropped.
		_ = schedule.Sleep(ctx, restorePause)
	}
}

// restoreRoutes registers the active routes that were dropped, unless they may have been renamed.
func (s *Service) restoreRoutes(ctx context.Context) (err error) {
	defer failure.Recover(&err)

	ctx, cancel := context.WithTimeout(ctx, restoreInterval)
	defer cancel()

	began := s.sending.now()
	active := slices.Collect(s.sending.active)
	log, err := s.registrationsOf(ctx, active)
	if err != nil {
		return err
	}
	if s.mayBeRenamed(log, active) {
		return nil // The routes stay active, so they return if the other route is dropped.
	}

	dropped, err := s.prepareReturn(ctx, log, active)
	if err != nil {
		return err
	}

	for _, view := range dropped {
		s.model.Logger.WarnContext(ctx,
			"goferry: registering a route again, because it was dropped while this process sends commands on it", "view", view)

		register := func(ctx context.Context) error { return s.Store.Register(ctx, view) }
		if err := s.retry(ctx, register); err != nil {
			return err
		}
		s.leftovers.Store(nil)
	}

	// This covers all active routes, because an earlier call may have failed after it had registered one.
	for _, view := range active {
		if err := s.resumeRoute(ctx, view); err != nil {
			return err
		}
	}

	s.sending.checkedAt.Store(began)
	return nil
}

// registrationsOf returns a log whose checkpoints show which of views are registered. Without views it reads nothing.
func (s *Service) registrationsOf(ctx context.Context, views []string) (envelope.Log, error) {
	if len(views) == 0 {
		return envelope.Log{}, nil
	}
	return schedule.RetryFailures[*backends.Error](ctx, s.model.Retry, s.anyLog)
}

// mayBeRenamed reports whether log lacks one of views, and has a route that this build lacks. That may be the dropped
// route under a new name. If both were registered, each would run its rule for the entries of the other's build, and
// every command would be sent twice.
func (s *Service) mayBeRenamed(log envelope.Log, views []string) bool {
	isDropped := func(view string) bool { return envelope.Unregistered(log, view) }
	isUnknown := func(mark backends.Mark) bool { return s.isUnknownRoute(mark.View) }

	return slices.ContainsFunc(views, isDropped) && slices.ContainsFunc(log.Marks, isUnknown)
}

// prepareReturn takes the checkpoint names of routes, and returns those that are not registered in log. It makes sure
// that [Service.resumeRoute] will give them a new time of return, so call it before registering them.
func (s *Service) prepareReturn(ctx context.Context, log envelope.Log, views []string) (unregistered []string, err error) {
	for _, view := range views {
		if !envelope.Unregistered(log, view) {
			continue
		}

		suspend := func(ctx context.Context) error { return facts.Suspend(ctx, s.factsOf(s.model.Name).Store, view) }
		if err := s.retry(ctx, suspend); err != nil {
			return nil, err
		}
		unregistered = append(unregistered, view)
	}
	return unregistered, nil
}

// resumeRoute stores the time at which a registered route has returned, if it was dropped and has no such time yet.
// That fixes its cutoff for all processes. view is the name of its checkpoints.
func (s *Service) resumeRoute(ctx context.Context, view string) error {
	return s.retry(ctx, func(ctx context.Context) error {
		_, err := facts.Resume(ctx, s.factsOf(s.model.Name).Store, view)
		return err
	})
}
