package service

import (
	"context"
	"fmt"

	"github.com/goferry/goferry/internal/service/facts"
	"github.com/goferry/goferry/internal/service/route"
	"github.com/goferry/goferry/internal/stable/erase"
)

// factsOf returns the namespace in which the named service, on the same database, keeps its facts (see package facts)
// and the Since times of its views.
func (s *Service) factsOf(service string) Storage {
	return s.namespace(erase.StartsOf(service))
}

// openFacts stores what other builds and services must know before this service acts. For each route that was once
// dropped, it also reads the cutoff: the time before which the route ignores entries. The views must already be
// registered. See docs/adr/0117.
//
// A fact is written only if it changes, so an ordinary restart just reads them.
func (s *Service) openFacts(ctx context.Context) error {
	// From here on, Delete in any build must assume that a key without a log may have been removed.
	if s.model.Finished != nil {
		note := func(ctx context.Context) error { return facts.NoteRemovals(ctx, s.factsOf(s.model.Name).Store) }
		if err := s.retry(ctx, note); err != nil {
			return fmt.Errorf("record that finished keys are removed: %w", err)
		}
	}

	// Record this service as a sender in the facts of each service that it delivers to. The receiver's retention needs
	// that, so that it removes no key while a delivery to that key is still on its way.
	noted := map[string]bool{}
	for _, r := range s.router.Routes {
		// A route delivers its commands to r.Service, and their replies to this service.
		for _, receiver := range []string{r.Service, s.model.Name} {
			if noted[receiver] {
				continue
			}
			noted[receiver] = true

			note := func(ctx context.Context) error { return facts.NoteSender(ctx, s.factsOf(receiver).Store, s.model.Name) }
			if err := s.retry(ctx, note); err != nil {
				return fmt.Errorf("record the route %q for %q: %w", r.Name, receiver, err)
			}
		}

		resume := func(ctx context.Context) error { return s.resumeRoute(ctx, r) }
		if err := s.retry(ctx, resume); err != nil {
			return fmt.Errorf("check whether the route %q was dropped: %w", r.Name, err)
		}
	}
	return nil
}

// resumeRoute sets the cutoff of r, the time before which r ignores entries, if a route of that name was ever dropped.
// The checkpoints of such a route start over, so without a cutoff it would repeat its old commands.
func (s *Service) resumeRoute(ctx context.Context, r route.Route) error {
	drop, err := facts.Resume(ctx, s.factsOf(s.model.Name).Store, r.View())
	if err != nil {
		return err
	}
	if drop.At == 0 {
		return nil
	}

	s.router.Cutoffs[r.Name] = drop.Cutoff()
	if _, hasStart := s.model.starts[r.View()]; !hasStart {
		// Without Since, the rule would act on everything that happened while the route was gone.
		s.model.starts[r.View()] = drop.Resumed
	}
	return nil
}
