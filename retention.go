package goferry

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/pipeline/pace"
	"github.com/goferry/goferry/internal/service/retention"
)

// Retention removes old entries and IDs in the background. The zero value keeps everything.
//
// It keeps the state and the last entry of every key, entries that a view or a message still needs,
// the ID of a message that can be redelivered, and all IDs of routed commands and timers.
// [Service.Health] reports its failures. A trimmed key cannot be rebuilt: see [Service.Trim].
type Retention struct {
	// Entries is the age at which an entry is trimmed, at least one second. A retry of its request
	// then fails with [ErrTrimmed].
	Entries time.Duration
	// IDs is the age at which the ID of a trimmed entry is forgotten, at least Entries. A retry of its
	// request then runs again, as a new command. By default IDs are kept.
	IDs time.Duration
	// Rate limits the entries and IDs that all processes together handle per second. A call to the
	// database counts as 10. Default 10,000.
	Rate int

	_ struct{}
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
func (s *Service[S, C, E]) openRetention(db DB) error {
	policy := s.model.Retention
	if err := policy.check(); err != nil || policy.Entries == 0 {
		return err
	}
	control := openStorage(db, retention.Namespace)
	data, expires := durable.As[durable.Expirer](s.engine)
	own, controls := durable.As[durable.Expirer](control.engine)
	if !expires || !controls {
		return fmt.Errorf("Definition.Retention needs a durable.Expirer, which %T neither is nor wraps: %w", s.engine, errors.ErrUnsupported)
	}
	s.retention = &retention.Worker{
		Name: s.model.name, Entries: policy.Entries, IDs: policy.IDs, Pace: pace.New(policy.Rate),
		Data: retention.Logs{Engine: data, Store: s.store}, Control: retention.Logs{Engine: own, Store: control.store},
		Retry: s.model.Retry, Logger: s.model.Logger, Secure: s.secureState,
		DropPrevious: func(ctx context.Context, key string, before int64) error {
			_, _, err := s.trim(ctx, key, before)
			return err
		},
	}
	return nil
}

func (s *Service[S, C, E]) checkRetention(ctx context.Context, maxLag time.Duration) error {
	if s.retention == nil {
		return nil
	}
	if err := s.retention.Health(ctx, maxLag); err != nil {
		return fmt.Errorf("goferry: retention: %w", err)
	}
	return nil
}
