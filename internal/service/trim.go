package service

import (
	"cmp"
	"context"
	"fmt"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/stable/erase"
	"github.com/goferry/goferry/schedule"
)

func (s *Service) Trim(ctx context.Context, key string, before int64) (first int64, err error) {
	first, removed, err := s.trim(ctx, key, before)
	if removed {
		s.scrub(ctx)
	}
	return first, err
}

// scrub removes the copies of erased data from the database's files. A backup can prevent that for as long
// as it runs, and must not make an erasure fail or wait.
func (s *Service) scrub(ctx context.Context) {
	if err := erase.Scrub(ctx, s.Engine, schedule.Once()); err != nil {
		s.model.Logger.WarnContext(ctx, "goferry: the database keeps copies of erased data until a later Trim or Delete", "error", err)
	}
}

// trim is Trim without the cost of a scrub. removed is false if it has certainly removed nothing.
func (s *Service) trim(ctx context.Context, key string, before int64) (first int64, removed bool, err error) {
	if err := checkKey("key", key); err != nil {
		return 0, false, err
	}
	first, err = s.erasable(key).Trim(ctx, before, func(log envelope.Log) error {
		if err := s.secureState(ctx, key, log); err != nil {
			return fmt.Errorf("goferry: trim %s: %w", failure.Quote(key), err)
		}
		removed = true
		return nil
	})
	return first, removed, err
}

// secureState makes sure that this build can get the state of key without the entries of log.
func (s *Service) secureState(ctx context.Context, key string, log envelope.Log) (err error) {
	defer failure.Recover(&err)
	switch {
	case log.State.Deleted:
		return nil
	case log.State.Version == s.model.Version:
		_, err := s.model.DecodeState(log.State.State)
		return err
	}
	if err := s.admit(ctx); err != nil {
		return err
	}
	// Stores commit a state only with an entry. The ID lets concurrent and repeated calls share one.
	id := envelope.StateID(s.model.Version, log.Len)
	out, err := s.lanes.Submit(ctx, request{Message: envelope.Message{To: key}, id: id})
	return cmp.Or(err, out.Result.err)
}
