package service

import (
	"context"
	"fmt"

	"github.com/goferry/goferry/internal/service/erase"
	"github.com/goferry/goferry/internal/service/facts"
)

// factsOf returns the namespace in which the named service, on the same database, keeps its facts (see package facts)
// and the Since times of its views.
func (s *Service) factsOf(service string) Storage {
	return s.namespace(erase.StartsOf(service))
}

// checkSendersCanBeRecorded fails if s removes finished keys, and the database lacks the namespace for its facts.
// Another service would then record itself as a sender only in its own memory (see [Service.namespace]), and s could
// remove a key while a command is on its way to it.
func (s *Service) checkSendersCanBeRecorded() error {
	if s.model.Finished == nil {
		return nil
	}

	if _, err := tryStorage(s.db, erase.StartsOf(s.model.Name)); err != nil {
		return fmt.Errorf("Definition.Finished needs to know which services send to %q: %w", s.model.Name, err)
	}
	return nil
}

// openFacts stores what other builds and services must know before this service acts, including the return of each
// route that was dropped. The views must already be registered. See internal/service/DESIGN.md#facts-for-other-builds.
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

		if err := s.resumeRoute(ctx, r.View()); err != nil {
			return fmt.Errorf("check whether the route %q was dropped: %w", r.Name, err)
		}
	}
	return nil
}
