package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/erase"
	"github.com/goferry/goferry/internal/service/facts"
	"github.com/goferry/goferry/internal/service/stuck"
)

// CheckDrop returns the reason why [Service.Drop] would refuse view, if any. That is a [backends.ErrHeldUp] if a route
// has stored commands to deliver, or has not finished the history for which it was added. Only its checkpoints record
// that work.
func (s Service) CheckDrop(ctx context.Context, view string) error {
	if !isRoute(view) {
		return erase.CheckDrop(view)
	}
	return s.retry(ctx, func(ctx context.Context) error { return s.checkDelivered(ctx, view) })
}

// checkDelivered fails with [backends.ErrHeldUp] if the route with the checkpoint name view has work left in any key.
func (s Service) checkDelivered(ctx context.Context, view string) error {
	from, until, err := s.historyOf(ctx, view)
	if err != nil {
		return err
	}

	outbox := stuck.Outbox{Store: s.Store, Namespace: s.Name, View: view}
	return outbox.Each(ctx, func(c stuck.Command) error {
		isHistory := from <= c.Time && c.Time < until
		if c.ID == "" && !isHistory {
			return nil // The entry stores no command, like all entries of the build that has removed the route.
		}
		return fmt.Errorf("%w: %q has not delivered the commands of %s at offset %d: run a build that has the route, even an empty one",
			backends.ErrHeldUp, view, failure.Quote(c.Key), c.Offset)
	})
}

// historyOf returns the period whose entries a route was added to backfill, in Unix microseconds. The period begins at
// the route's Since. It ends at the time when that Since was stored, less the clock skew, so that it includes no
// entry of a later build that has removed the route. The period is empty if no Since is stored.
func (s Service) historyOf(ctx context.Context, view string) (from, until int64, err error) {
	if s.Facts == nil {
		return 0, 0, nil
	}

	starts := durable.NewLogWith(s.Facts, envelope.Codecs())
	log, err := starts.Read(ctx, erase.StartPrefix+view)
	if err != nil || log.Len == 0 {
		return 0, 0, err
	}

	// The time of the log's first entry is when Since was stored, and the log's state is Since itself.
	for first, err := range starts.Entries(ctx, erase.StartPrefix+view, 0, 1) {
		if err != nil {
			return 0, 0, err
		}
		until = first.Entry.Time - facts.MaxClockSkew.Microseconds()
	}
	err = json.Unmarshal([]byte(log.State.State), &from)
	return from, until, err
}

// Drop deletes the stored start and the checkpoints of view. Dropping an unknown view succeeds, so the call
// can be repeated.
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
	// Only checkpoints can show that commands have been delivered. If there are none, a record would hide the history
	// from a route that has never had it, or the commands that were stored since an earlier drop.
	needsRecord := false
	if isRoute(view) {
		log, err := envelope.AnyLog(ctx, s.logs())
		if err != nil {
			return err
		}
		needsRecord = !envelope.Unregistered(log, view)
	}

	switch {
	case s.Facts == nil && needsRecord:
		return fmt.Errorf("%w: %q would repeat its commands if it returned, because the DB has no namespace %q to record the drop",
			backends.ErrInvalid, view, erase.StartsOf(s.Name))
	case s.Facts == nil:
		return nil
	case needsRecord:
		return erase.DropStart(ctx, s.Facts, view)
	}
	return erase.RemoveStart(ctx, s.Facts, view)
}

func isRoute(view string) bool { return strings.HasPrefix(view, envelope.RoutePrefix) }
