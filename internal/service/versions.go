package service

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/envelope"
)

// convert returns the state of a log that was last written with another version.
func (s *Service) convert(ctx context.Context, key string, log envelope.Log) (any, error) {
	base, err := s.model.baseOf(log)
	if err != nil {
		s.unusable.Store(new(key))
		return nil, err
	}
	if base.Version != s.model.Version {
		state, err := s.model.Migrate(base.Version, []byte(base.State))
		if err != nil {
			return nil, fmt.Errorf("migrate the state from version %d: %w", base.Version, err)
		}
		if base.Offset == log.Len {
			return state, nil
		}
		if base.State, err = s.model.encodeState(state); err != nil {
			return nil, err
		}
	}
	return s.rebuild(ctx, key, base, log.Len)
}

// baseOf returns the state from which this build continues a log of another version, or an [ErrVersion].
// If that state has another version too, it is a lower one, and there is a Migrate.
func (m *Model) baseOf(log envelope.Log) (envelope.Snapshot, error) {
	head, previous := log.State, log.State.Previous
	resumable := previous.Offset > head.Start && previous.Offset >= log.First
	switch {
	case resumable && previous.Version == m.Version:
		return previous, nil
	case head.Start >= log.First:
		return envelope.Snapshot{Version: m.Version, Offset: head.Start}, nil
	case m.Migrate != nil && head.Version < m.Version:
		return envelope.Snapshot{Version: head.Version, Offset: log.Len, State: head.State}, nil
	case m.Migrate != nil && resumable && previous.Version < m.Version: // A rollback, to a version that the key has skipped.
		return previous, nil
	case head.Version > m.Version:
		return envelope.Snapshot{}, fmt.Errorf("%w: %d is newer than this build's %d", ErrVersion, head.Version, m.Version)
	}
	return envelope.Snapshot{}, fmt.Errorf("%w: set Definition.Migrate to convert the state from version %d to %d", ErrVersion, head.Version, m.Version)
}

// checkVersionOf returns an [ErrVersion] if this build cannot use key. It calls no function of the user.
func (s *Service) checkVersionOf(ctx context.Context, key string) error {
	log, err := s.Store.Read(ctx, key)
	if err == nil && log.Len > 0 && !log.State.Deleted && log.State.Version != s.model.Version {
		_, err = s.model.baseOf(log)
	}
	return err
}

// sampleVersions logs an error if one of the first keys needs a Migrate that the definition lacks. That is
// no reason to refuse the definition, because other keys may work. Nor is a failure to find out.
func (s *Service) sampleVersions(ctx context.Context) {
	if s.model.Retention.Entries == 0 || s.model.Version == 0 || s.model.Migrate != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	keys, _, _ := s.Engine.ListLogs(ctx, "")
	var reads sync.WaitGroup
	for _, key := range keys[:min(len(keys), keysAtOnce)] {
		reads.Go(func() {
			if err := s.checkVersionOf(ctx, key); errors.Is(err, ErrVersion) && s.unusable.CompareAndSwap(nil, &key) {
				s.model.Logger.ErrorContext(ctx, "goferry: this build cannot use trimmed keys of another version", "key", key, "error", err)
			}
		})
	}
	reads.Wait()
}

// checkVersions fails for as long as the last key that has failed with [ErrVersion] would do so again.
func (s *Service) checkVersions(ctx context.Context) error {
	key := s.unusable.Load()
	if key == nil {
		return nil
	}
	if err := s.checkVersionOf(ctx, *key); err != nil {
		return fmt.Errorf("goferry: key %s: %w", failure.Quote(*key), err)
	}
	s.unusable.CompareAndSwap(key, nil)
	return nil
}
