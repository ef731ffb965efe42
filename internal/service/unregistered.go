package service

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry/internal/service/envelope"
)

// This file reports the views that Open has registered, and that the store no longer knows: another process has dropped
// them, or the tables were emptied. Such a view gets no entries and has no lag, so nothing else shows the fault.
//
// It repairs nothing. A process cannot tell a mistake from a deployment that removes the view, and a subscription that
// is registered again gets the whole history. Routes have rules of their own, in dropped.go. Transactional and awaited
// views need none, because the next commit registers them.

// unregisteredAdvice follows the name of such a view in Health and in the log.
const unregisteredAdvice = "is no longer registered in the store, so it delivers nothing: it was dropped, or the tables " +
	"were emptied while the service was open; open the service again only if the view should run"

// registrations knows the views that depend on the registration by Open. Only its atomics change.
type registrations struct {
	views    []string                 // the checkpoint names of the subscriptions, and of the messages if the build sends any
	warnedAt map[string]*atomic.Int64 // for views and the timers: the time of the last warning in Unix nanoseconds, or zero
}

func newRegistrations(m *Model) registrations {
	r := registrations{warnedAt: map[string]*atomic.Int64{envelope.TimersView: new(atomic.Int64)}}

	if m.Messages != nil {
		r.views = append(r.views, envelope.MessagesView)
	}
	for _, view := range m.Views {
		if view.Kind == Background {
			r.views = append(r.views, view.Name)
		}
	}

	for _, view := range r.views {
		r.warnedAt[view] = new(atomic.Int64)
	}
	return r
}

// mayLackTimers reports whether a commit has ever found the timers unregistered.
func (r registrations) mayLackTimers() bool { return r.warnedAt[envelope.TimersView].Load() != 0 }

// pendingIfRegistered returns the Pending of a view that only Open may register. A log without its checkpoint must not
// count as pending, because projecting that log would register the view.
func pendingIfRegistered(view string) func(envelope.Log) bool {
	return func(log envelope.Log) bool {
		mark, _ := log.Mark(view)
		return mark.Behind
	}
}

// unregisteredIn returns those of views that log shows not to be registered.
func unregisteredIn(log envelope.Log, views ...string) (unregistered []string) {
	for _, view := range views {
		if envelope.Unregistered(log, view) {
			unregistered = append(unregistered, view)
		}
	}
	return unregistered
}

// warnIfUnregistered logs those of views that have no checkpoint in the result of a commit, and makes Health look again.
// It does so at most once in leftoversMaxAge for each view, because every commit shows the same.
func (s *Service) warnIfUnregistered(stored envelope.Log, views ...string) {
	for _, view := range unregisteredIn(stored, views...) {
		warnedAt := s.registrations.warnedAt[view]
		last := warnedAt.Load()
		now := time.Now().UnixNano()
		if now-last < int64(leftoversMaxAge) || !warnedAt.CompareAndSwap(last, now) {
			continue
		}

		s.leftovers.Store(nil)
		s.model.Logger.Warn("goferry: the view "+unregisteredAdvice, "view", view)
	}
}

// checkRegistrations fails if one of this build's views was dropped, or is no longer registered for another reason.
func (s *Service) checkRegistrations(ctx context.Context) error {
	found, err := s.findLeftovers(ctx)
	if err == nil && len(found.droppedRoutes)+len(found.unregistered) > 0 {
		found, err = s.searchLeftovers(ctx) // Another process may have registered the views since the last search.
	}
	if err != nil {
		return fmt.Errorf("goferry: look for the routes of other builds: %w", err)
	}

	var errs []error
	for _, view := range found.droppedRoutes {
		errs = append(errs, fmt.Errorf("goferry: view %q was dropped, although this process has it: "+
			"replace the process, or restart it only if the route should run again", view))
	}
	for _, view := range found.unregistered {
		errs = append(errs, fmt.Errorf("goferry: view %q %s", view, unregisteredAdvice))
	}
	return errors.Join(errs...)
}
