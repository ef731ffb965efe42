package service

import (
	"context"
	"fmt"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/service/facts"
	"github.com/goferry/goferry/internal/service/route"
	"github.com/goferry/goferry/internal/stable/erase"
	"github.com/goferry/goferry/schedule"
)

// factsOf returns the namespace with the starts and the other facts of a service on the same database.
func (s *Service) factsOf(service string) Storage { return s.namespace(erase.StartsOf(service)) }

// namespace returns one that is not the service's own. A DB of the user's may have only a fixed set, and
// panic for any other name. No build can have stored anything there, so an empty one stands in for it.
func (s *Service) namespace(name string) (storage Storage) {
	defer func() {
		if recover() != nil {
			storage = OpenStorage(&s.missing, name)
		}
	}()
	return OpenStorage(s.db, name)
}

// retry repeats do on the service's schedule for conflicts and transient errors.
func (s *Service) retry(ctx context.Context, do func(context.Context) error) error {
	_, err := schedule.RetryFailures[*backends.Error](ctx, s.model.Retry, func(ctx context.Context) (struct{}, error) {
		return struct{}{}, do(ctx)
	})
	return err
}

// openFacts stores what other builds and services must know before this one acts, and reads the cutoffs
// of its routes. The views must be registered.
func (s *Service) openFacts(ctx context.Context) error {
	if s.model.Finished != nil {
		note := func(ctx context.Context) error { return facts.NoteRemovals(ctx, s.factsOf(s.model.Name).Store) }
		if err := s.retry(ctx, note); err != nil {
			return fmt.Errorf("record that finished keys are removed: %w", err)
		}
	}

	noted := map[string]bool{}
	for _, r := range s.router.Routes {
		for _, receiver := range []string{r.Service, s.model.Name} { // The service itself receives the replies.
			if noted[receiver] {
				continue
			}
			noted[receiver] = true

			note := func(ctx context.Context) error { return facts.NoteSender(ctx, s.factsOf(receiver).Store, s.model.Name) }
			if err := s.retry(ctx, note); err != nil {
				return fmt.Errorf("record the route %q for %q: %w", r.Name, receiver, err)
			}
		}

		err := s.retry(ctx, func(ctx context.Context) error { return s.resume(ctx, r) })
		if err != nil {
			return fmt.Errorf("check whether the route %q was dropped: %w", r.Name, err)
		}
	}
	return nil
}

// resume keeps a route that was dropped from repeating its commands.
func (s *Service) resume(ctx context.Context, r route.Route) error {
	drop, err := facts.Resume(ctx, s.factsOf(s.model.Name).Store, r.View())
	if err != nil || drop.At == 0 {
		return err
	}

	s.router.Cutoffs[r.Name] = drop.Cutoff()
	if _, hasStart := s.model.starts[r.View()]; !hasStart { // Its rule must not act on all that has happened meanwhile.
		s.model.starts[r.View()] = drop.Resumed
	}
	return nil
}
