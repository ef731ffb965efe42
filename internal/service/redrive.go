package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/goferry/goferry/internal/base/unshare"
	"github.com/goferry/goferry/internal/service/admin"
	"github.com/goferry/goferry/internal/service/envelope"
)

// This file has an operator's remedies for a view that is blocked or no longer needed. They change only what is in
// the store, so they take effect in every process, whichever of them is delivering the key.

// Retry asks all processes to retry the entry of key that blocks view, without waiting for its backoff.
func (s *Service) Retry(ctx context.Context, key, view string) error {
	if err := cmp.Or(checkKey("key", key), s.checkView(view)); err != nil {
		return err
	}
	key = unshare.Copy(key) // A shared transaction can outlive this call.
	return operatorError(s.Logs.Retry(ctx, key, view))
}

// Discard gives up on the entry of key at offset, which must be blocking view, so that the view continues after it.
//
// The log and the other views keep the entry. Messages and routes cannot discard, because a sender relies on each of
// its commands being either applied or compensated.
func (s *Service) Discard(ctx context.Context, key, view string, offset int64) error {
	if err := cmp.Or(checkKey("key", key), s.checkView(view)); err != nil {
		return err
	}
	key = unshare.Copy(key) // A shared transaction can outlive this call.

	err := s.admin().Discard(ctx, key, view, offset, false)
	if errors.Is(err, admin.ErrLosesCommands) {
		err = fmt.Errorf("%w: use RejectMessages or ferryctl reject", err)
	}
	return operatorError(err)
}

// DropView deletes the stored Since time and the checkpoints of a view that this build does not have. It fails for a
// route that still has stored commands to deliver.
//
// Until a view is dropped, its checkpoints hold up Trim and Delete. Dropping an unknown view succeeds, so the call
// can be repeated after an error.
func (s *Service) DropView(ctx context.Context, view string) error {
	// Names with the reserved prefix are goferry's own. Of those, only the checkpoint name of a route may be dropped.
	name := strings.TrimPrefix(view, envelope.RoutePrefix)
	if err := checkUnreserved("view", name); err != nil {
		return err
	}
	if s.hasView(view) {
		return fmt.Errorf("%w: the view %q is in use: remove it from Definition.Views first", ErrInvalid, view)
	}

	err := s.admin().Drop(ctx, view)
	s.leftovers.Store(nil) // The last search may have found the view.
	return operatorError(err)
}

// checkView returns an [ErrInvalid] unless name is a view of this build with checkpoints in the logs of the keys.
func (s *Service) checkView(name string) error {
	if name == envelope.TimersView {
		return fmt.Errorf("%w: timers are not stored under their keys: use ferryctl", ErrInvalid)
	}
	if !s.hasView(name) {
		return fmt.Errorf("%w: the service has no view %q", ErrInvalid, name)
	}
	return nil
}

// hasView reports whether this build has a view whose checkpoints have this name.
func (s *Service) hasView(name string) bool {
	return slices.ContainsFunc(s.views, func(view envelope.View) bool { return view.Name == name })
}
