package service

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/base/pace"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/erase"
	"github.com/goferry/goferry/internal/service/facts"
	"github.com/goferry/goferry/internal/service/retention"
	"github.com/goferry/goferry/internal/store/bundled"
)

// Package retention does the work of trimming entries and forgetting IDs, but knows nothing of states. This file
// connects it to the service, which alone can decode a state, convert its version, and tell whether it is finished.

// Retention is the policy for removing old entries and IDs. The zero value keeps everything: see
// goferry.Retention.
type Retention struct {
	// Entries is the age at which an entry is trimmed, and IDs the age at which the ID of a trimmed entry is
	// forgotten. If IDs is zero, all IDs are kept.
	Entries, IDs time.Duration
	// Rate limits the entries and IDs that are handled per second. Zero means the default.
	Rate int
}

// check returns an error unless r is the zero value or a valid policy.
func (r Retention) check() error {
	switch {
	case r == Retention{}:
		return nil
	case r.Entries < time.Second:
		return fmt.Errorf("Retention.Entries is %v, and must be at least a second", r.Entries)
	case r.IDs != 0 && r.IDs < r.Entries:
		return fmt.Errorf("Retention.IDs is %v, and must be zero or at least Entries (%v)", r.IDs, r.Entries)
	case r.Rate < 0:
		return errors.New("Retention.Rate is negative")
	}
	return nil
}

// openRetention validates the retention policy. If there is one, it creates the worker s.retention, which Start runs.
//
// It fails with errors.ErrUnsupported if the database cannot expire rows.
func (s *Service) openRetention(ctx context.Context) error {
	policy := s.model.Retention
	if s.model.Finished != nil && policy.IDs == 0 {
		return errors.New("Definition.Finished needs Retention.IDs, the age at which a finished key is removed")
	}
	if err := policy.check(); err != nil {
		return err
	}
	if policy.Entries == 0 {
		return nil
	}

	// The worker keeps its lease and its progress in a namespace of its own.
	control, err := tryStorage(s.db, retention.Namespace)
	if err != nil {
		return fmt.Errorf("Definition.Retention needs to store its progress: %w", err)
	}

	// Both engines must be able to expire rows, which is optional for a database.
	dataEngine, dataExpires := durable.As[durable.Expirer](s.Engine)
	controlEngine, controlExpires := durable.As[durable.Expirer](control.Engine)
	if !dataExpires || !controlExpires {
		return fmt.Errorf("Definition.Retention needs a durable.Expirer, which %T neither is nor wraps: %w", s.Engine, errors.ErrUnsupported)
	}

	s.retention = &retention.Worker{
		Name:    s.model.Name,
		Version: s.model.Version,
		Entries: policy.Entries,
		IDs:     policy.IDs,
		Pace:    pace.New(policy.Rate),
		Rate:    policy.Rate,
		Data:    retention.Logs{Engine: dataEngine, Store: s.Store},
		Control: retention.Logs{Engine: controlEngine, Store: control.Store},
		Retry:   s.model.Retry,
		Logger:  s.model.Logger,
		Secure:  s.secureState,
		DropPrevious: func(ctx context.Context, key string, before int64) error {
			_, _, err := s.trim(ctx, key, before)
			return err
		},
		Open: func(namespace string) envelope.Store { return OpenStorage(s.db, namespace).Store },
		AnyLog: func(ctx context.Context, namespace string) (envelope.Log, error) {
			return OpenStorage(s.db, namespace).anyLog(ctx)
		},
	}

	if s.model.Finished != nil {
		// The worker also removes whole keys: see finished.go.
		s.retention.Remove = s.removeIfFinished
		s.retention.Senders = func(ctx context.Context) ([]string, error) {
			return facts.Senders(s.factsOf(s.model.Name).Logs.Keys(ctx))
		}
	}

	// Both are optional. Only tests and benchmarks pass Hurry, which shortens retention's safety margins, and not every
	// database has a clock.
	s.retention.Hurry, _ = ctx.Value(retention.HurryKey{}).(int)
	s.retention.Clock, _ = durable.As[durable.Clock](s.Engine)
	s.retention.Shared = bundled.TraitsOf(s.Engine).SharesExpiry
	return nil
}

// runRetention runs the retention worker until ctx ends.
func (s *Service) runRetention(ctx context.Context) {
	s.purger = erase.NewPurger()
	defer s.purger.Close()

	s.retention.Run(ctx)
}

// checkRetention returns the problems of the retention worker for Health, if the service has one.
func (s *Service) checkRetention(ctx context.Context, maxLag time.Duration) error {
	if s.retention == nil {
		return nil
	}
	if err := s.retention.Health(ctx, maxLag); err != nil {
		return fmt.Errorf("goferry: retention: %w", err)
	}
	return nil
}
