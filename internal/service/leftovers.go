package service

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/base/fair"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/relay"
	"github.com/goferry/goferry/schedule"
)

// leftovers describes how the routes and timers in the store differ from this build's, as they do while a route
// is being added or removed.
//
// The stored commands of a route wait for a build that has the route, so this build only reports their lag.
// Timers need no route, so this build fires them.
type leftovers struct {
	unknownRoutes []string // the checkpoint names of registered routes that this build lacks
	droppedRoutes []string // the checkpoint names of this build's routes that another process has dropped
	unregistered  []string // the checkpoint names of this build's other views that the store lacks: see unregistered.go
	timers        bool     // This build has no route, and another build has scheduled timers.
	searchedAt    time.Time
}

// leftoversMaxAge is how long the result of a search for leftovers is used.
const leftoversMaxAge = time.Minute

// findLeftovers searches the store for leftovers, unless the last result is recent enough.
func (s *Service) findLeftovers(ctx context.Context) (leftovers, error) {
	if last := s.leftovers.Load(); last != nil && time.Since(last.searchedAt) < leftoversMaxAge {
		return *last, nil
	}
	return s.searchLeftovers(ctx)
}

// searchLeftovers reads the checkpoints of one log. If necessary it also reads those of one log of timers: see
// [Service.timerBuckets]. Of concurrent searches, the last one to finish sets the result for findLeftovers.
func (s *Service) searchLeftovers(ctx context.Context) (_ leftovers, err error) {
	defer failure.Recover(&err)

	found := leftovers{searchedAt: time.Now()}
	log, err := s.anyLog(ctx) // A registered view has a checkpoint in every log.
	if err != nil {
		return found, err
	}

	for _, mark := range log.Marks {
		if s.isUnknownRoute(mark.View) {
			found.unknownRoutes = append(found.unknownRoutes, mark.View)
		}
	}

	// Open has registered this build's routes, so one without a checkpoint has been dropped since. If there is no
	// log at all, nothing can be concluded.
	for _, r := range s.router.Routes {
		if envelope.Unregistered(log, r.View()) {
			found.droppedRoutes = append(found.droppedRoutes, r.View())
		}
	}
	found.unregistered = unregisteredIn(log, s.registrations.views...)

	// A build with routes fires all timers anyway, so it has to look only if it may have lost their registration.
	hasRoutes := len(s.router.Routes) > 0
	if !hasRoutes || s.registrations.mayLackTimers() {
		bucket, err := s.timerBuckets().anyLog(ctx)
		if err != nil {
			return found, err
		}

		if hasRoutes {
			found.unregistered = append(found.unregistered, unregisteredIn(bucket, envelope.TimersView)...)
		} else {
			_, found.timers = bucket.Mark(envelope.TimersView)
		}
	}

	s.leftovers.Store(&found)
	return found, nil
}

// timerBuckets returns the namespace in which the timers of the service wait. Each of its logs is a bucket with
// the timers of one span of time: see [envelope.Slot].
func (s *Service) timerBuckets() Storage {
	return s.namespace(envelope.TimersOf(s.model.Name))
}

// activeViews returns the views that this process delivers: the views of this build, and the timers if it fires
// them for other builds.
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
	return append([]envelope.View{s.leftoverTimersView()}, s.views...), nil
}

// leftoverTimersView returns the view of the timers for a build without routes. It has only a name and a Lag.
func (s *Service) leftoverTimersView() envelope.View {
	lag := func(_ envelope.Store, ctx context.Context) (backends.Lag, error) {
		return envelope.TimerLag(s.timerBuckets().Store, ctx)
	}
	return envelope.View{Name: envelope.TimersView, Lag: lag}
}

// leftoverViews returns the routes and timers that are in the store, but not in s.views. They have only a name and
// a Lag.
func (s *Service) leftoverViews(ctx context.Context) (views []envelope.View, _ error) {
	found, err := s.findLeftovers(ctx)
	if err != nil {
		return nil, fmt.Errorf("goferry: look for timers and routes of other builds: %w", err)
	}

	if found.timers {
		views = append(views, s.leftoverTimersView())
	}
	for _, name := range found.unknownRoutes {
		lag := func(store envelope.Store, ctx context.Context) (backends.Lag, error) { return store.Lag(ctx, name) }
		views = append(views, envelope.View{Name: name, Lag: lag})
	}
	return views, nil
}

// leftoverLags is [Pipeline].LeftoverLags.
func (s *Service) leftoverLags(ctx context.Context) (map[string]backends.Lag, error) {
	views, err := s.leftoverViews(ctx)
	if len(views) == 0 {
		return nil, err
	}
	return s.pollLags(ctx, views...)
}

// fireLeftoverTimers fires the timers of other builds until ctx ends. It is for a build without routes. It starts the
// sweeper of the timers only once there are timers, because that sweeper queries the store every second.
func (s *Service) fireLeftoverTimers(ctx context.Context) {
	searched := sync.OnceFunc(func() { close(s.timersSearched) })
	for !s.hasLeftoverTimers(ctx) {
		searched()
		if err := schedule.Sleep(ctx, leftoversMaxAge); err != nil {
			return
		}
	}

	router := *s.router // Timers modifies its router, and s.router is already running.
	timers, _ := router.Timers()
	s.configureSweeper(timers.Sweeper, envelope.TimersView)
	s.leftoverTimers.Store(timers)
	searched()

	var running sync.WaitGroup
	running.Go(router.Start(ctx))
	ctx = fair.WithOptions(ctx, timers.Sweeper, fair.Options{SkipsRegistration: true})
	_ = timers.Sweeper.Run(ctx) // Run ends only with its context.
	running.Wait()
}

// hasLeftoverTimers reports whether a search finds timers of other builds.
func (s *Service) hasLeftoverTimers(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, leftoversMaxAge)
	defer cancel()

	found, _ := s.findLeftovers(ctx) // Health searches too, and reports any error.
	return found.timers
}

// leftoverRelays returns the relay of [Service.fireLeftoverTimers], if there is one. It waits for the first search,
// because a short-lived program would otherwise close before it has fired a timer.
func (s *Service) leftoverRelays(ctx context.Context) []*relay.Relay {
	if len(s.router.Routes) > 0 {
		return nil
	}

	select {
	case <-s.timersSearched:
	case <-ctx.Done():
	}

	if timers := s.leftoverTimers.Load(); timers != nil {
		return []*relay.Relay{timers}
	}
	return nil
}

// describeView names a view in an error of Health. For a route that this build lacks, it adds the remedy.
func (s *Service) describeView(view string) string {
	if s.isUnknownRoute(view) {
		return fmt.Sprintf("view %q, which this build lacks (run a build that has the route, even an empty one, "+
			"or call DropView once no process or rollback can have its rule)", view)
	}
	return fmt.Sprintf("view %q", view)
}

// isUnknownRoute reports whether view is the checkpoint name of a route that this build lacks.
func (s *Service) isUnknownRoute(view string) bool {
	return strings.HasPrefix(view, envelope.RoutePrefix) && !s.hasView(view)
}
