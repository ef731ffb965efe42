package admin

import (
	"context"
	"fmt"
	"strings"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/stable/erase"
	"github.com/goferry/goferry/internal/stable/stuck"
)

// CheckDrop returns the reason why [Service.Drop] would refuse view, if any. That is a [backends.ErrHeldUp] if an entry
// beyond a route's checkpoint stores a command, because nothing else records that the command is still to be sent.
func (s Service) CheckDrop(ctx context.Context, view string) error {
	if !isRoute(view) {
		return erase.CheckDrop(view)
	}

	refuse := func(c stuck.Command) error {
		if c.ID == "" {
			return nil // A build without the route has committed the entry, so it stores no command.
		}
		return fmt.Errorf("%w: %q has not delivered the commands of %s at offset %d: run a build that has the route, even an empty one",
			backends.ErrHeldUp, view, failure.Quote(c.Key), c.Offset)
	}
	outbox := stuck.Outbox{Store: s.Store, Namespace: s.Name, View: view}
	return s.retry(ctx, func(ctx context.Context) error { return outbox.Each(ctx, refuse) })
}

// Drop deletes the stored start and the checkpoints of view. Dropping an unknown view succeeds and changes nothing, so
// the call can be repeated.
func (s Service) Drop(ctx context.Context, view string) error {
	if err := s.CheckDrop(ctx, view); err != nil {
		return err
	}

	// The drop of a route must be recorded before its checkpoints are gone.
	record := func(ctx context.Context) error { return s.recordDrop(ctx, view) }
	if err := s.retry(ctx, record); err != nil {
		return err
	}
	return s.logs().Drop(ctx, view)
}

// recordDrop removes the start of view. For a route it also records that all commands up to now have been delivered.
func (s Service) recordDrop(ctx context.Context, view string) error {
	if isRoute(view) {
		// Only checkpoints can show that commands have been delivered. If there are none, a record would hide the history
		// from a route that has never had it, or the commands that were stored since an earlier drop.
		log, err := envelope.AnyLog(ctx, s.logs())
		if err != nil || envelope.Unregistered(log, view) {
			return err
		}
		if s.Facts == nil {
			return fmt.Errorf("%w: %q would repeat its commands if it returned, because the DB has no namespace %q to record the drop",
				backends.ErrInvalid, view, erase.StartsOf(s.Name))
		}
	}

	if s.Facts == nil {
		return nil
	}
	return erase.DropStart(ctx, s.Facts, view)
}

func isRoute(view string) bool { return strings.HasPrefix(view, envelope.RoutePrefix) }
