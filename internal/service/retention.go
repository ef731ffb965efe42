package service

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/pipeline/pace"
	"github.com/goferry/goferry/internal/service/facts"
	"github.com/goferry/goferry/internal/service/retention"
)

// Retention is goferry.Retention.
type Retention struct {
	Entries, IDs time.Duration
	Rate         int
}

func (r Retention) check() error {
	switch {
	case r != Retention{} && r.Entries < time.Second:
		return fmt.Errorf("Retention.Entries is %v, and must be at least a second", r.Entries)
	case r.IDs != 0 && r.IDs < r.Entries:
		return fmt.Errorf("Retention.IDs is %v, and must be zero or at least Entries (%v)", r.IDs, r.Entries)
	case r.Rate < 0:
		return errors.New("Retention.Rate is negative")
	}
	return nil
}

// openRetention sets s.retention, if the definition has a policy.
func (s *Service) openRetention(ctx context.Context, db DB) error {
	policy := s.model.Retention
	if s.model.Finished != nil && policy.IDs == 0 {
		return errors.New("Definition.Finished needs Retention.IDs, the age at which a finished key is removed")
	}
	if err := policy.check(); err != nil || policy.Entries == 0 {
		return err
	}
	control := OpenStorage(db, retention.Namespace)
	data, expires := durable.As[durable.Expirer](s.Engine)
	own, controls := durable.As[durable.Expirer](control.Engine)
	if !expires || !controls {
		return fmt.Errorf("Definition.Retention needs a durable.Expirer, which %T neither is nor wraps: %w", s.Engine, errors.ErrUnsupported)
	}
	s.retention = &retention.Worker{
		Name: s.model.Name, Entries: policy.Entries, IDs: policy.IDs, Pace: pace.New(policy.Rate), Rate: policy.Rate,
		Data: retention.Logs{Engine: data, Store: s.Store}, Control: retention.Logs{Engine: own, Store: control.Store},
		Retry: s.model.Retry, Logger: s.model.Logger, Secure: s.secureState,
		DropPrevious: func(ctx context.Context, key string, before int64) error {
			_, _, err := s.trim(ctx, key, before)
			return err
		},
		Open: func(namespace string) envelope.Store { return OpenStorage(db, namespace).Store },
		AnyLog: func(ctx context.Context, namespace string) (envelope.Log, error) {
			return OpenStorage(db, namespace).anyLog(ctx)
		},
	}
	if s.model.Finished != nil {
		s.retention.Remove, s.retention.Version = s.removeIfFinished, s.model.Version
		s.retention.Senders = func(ctx context.Context) ([]string, error) {
			return facts.Senders(s.factsOf(s.model.Name).Logs.Keys(ctx))
		}
	}
	s.retention.Hurry, _ = ctx.Value(retention.HurryKey{}).(int)
	s.retention.Clock, _ = durable.As[durable.Clock](s.Engine)
	return nil
}

func (s *Service) checkRetention(ctx context.Context, maxLag time.Duration) error {
	if s.retention == nil {
		return nil
	}
	if err := s.retention.Health(ctx, maxLag); err != nil {
		return fmt.Errorf("goferry: retention: %w", err)
	}
	return nil
}
