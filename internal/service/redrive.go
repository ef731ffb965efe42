package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/stable/erase"
)

func (s *Service) Retry(ctx context.Context, key, view string) error {
	if err := cmp.Or(checkKey("key", key), s.checkView(view)); err != nil {
		return err
	}
	return operatorError(s.Logs.Retry(ctx, key, view))
}

func (s *Service) Discard(ctx context.Context, key, view string, offset int64) error {
	if err := cmp.Or(checkKey("key", key), s.checkView(view)); err != nil {
		return err
	}
	if envelope.Sends(view) {
		return fmt.Errorf("%w: discarding would lose commands and their compensations: use RejectMessages or ferryctl reject", ErrInvalid)
	}
	return operatorError(s.Logs.Discard(ctx, key, view, offset))
}

func (s *Service) DropView(ctx context.Context, view string) error {
	if err := checkUnreserved("view", strings.TrimPrefix(view, envelope.RoutePrefix)); err != nil {
		return err
	}
	if s.checkView(view) == nil {
		return fmt.Errorf("%w: the view %q is in use: remove it from Definition.Views first", ErrInvalid, view)
	}
	if strings.HasPrefix(view, envelope.RoutePrefix) {
		if err := s.retry(ctx, func(ctx context.Context) error { return s.checkDelivered(ctx, view) }); err != nil {
			return operatorError(err)
		}
	}
	if err := s.retry(ctx, func(ctx context.Context) error { return erase.DropStart(ctx, s.factsOf(s.model.Name).Engine, view) }); err != nil {
		return operatorError(err)
	}
	return operatorError(s.Logs.Drop(ctx, view))
}

func (s *Service) checkView(name string) error {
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
