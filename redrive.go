package goferry

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/envelope"
)

// Retry asks all processes to retry the entry of key that blocks view, without waiting for its
// backoff. It does not wait for the result, and does nothing if no entry has failed. view is a name
// that [Service.Lag] reports; any other is an [ErrInvalid].
func (s *Service[S, C, E]) Retry(ctx context.Context, key, view string) error {
	if err := cmp.Or(checkKey("key", key), s.checkView(view)); err != nil {
		return err
	}
	return operatorError(s.logs.Retry(ctx, key, view))
}

// Discard gives up on the entry of key at offset, so that view continues after it. The log and the
// other views keep the entry. It fails with [ErrInvalid] unless that entry has failed and blocks the
// view, and for messages and routes, which would lose commands: use [Service.RejectMessages] or ferryctl reject.
func (s *Service[S, C, E]) Discard(ctx context.Context, key, view string, offset int64) error {
	if err := cmp.Or(checkKey("key", key), s.checkView(view)); err != nil {
		return err
	}
	if envelope.Sends(view) {
		return fmt.Errorf("%w: discarding would lose commands and their compensations: use RejectMessages or ferryctl reject", ErrInvalid)
	}
	return operatorError(s.logs.Discard(ctx, key, view, offset))
}

// DropView deletes the checkpoints of a view that was removed from the definition. Until then they
// hold up [Service.Trim] and [Service.Delete]. The view's own rows stay. Dropping an unknown view
// succeeds, and after an error it is safe to repeat the call. Name a route as [Service.Lag] does.
//
// It fails with [ErrInvalid] if this service has the view. Call it once no other process has it either:
// one that does would register it again, and deliver the whole retained history.
func (s *Service[S, C, E]) DropView(ctx context.Context, view string) error {
	if err := checkUnreserved("view", strings.TrimPrefix(view, envelope.RoutePrefix)); err != nil {
		return err
	}
	if s.checkView(view) == nil {
		return fmt.Errorf("%w: the view %q is in use: remove it from Definition.Views first", ErrInvalid, view)
	}
	return operatorError(s.logs.Drop(ctx, view))
}

func (s *Service[S, C, E]) checkView(name string) error {
	if name == envelope.TimersView {
		return fmt.Errorf("%w: timers are not stored under their keys: use ferryctl", ErrInvalid)
	}
	if !slices.ContainsFunc(s.views, func(view envelope.View) bool { return view.Name == name }) {
		return fmt.Errorf("%w: the service has no view %q", ErrInvalid, name)
	}
	return nil
}

func operatorError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, backends.ErrInvalid):
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	return fmt.Errorf("goferry: %w", err)
}
