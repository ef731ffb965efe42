package service

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/base/logkey"
	"github.com/goferry/goferry/internal/service/envelope"
)

// This file handles keys whose state was stored by a build with another Definition.Version: see
// internal/service/DESIGN.md#state-versions.
//
// During a rolling upgrade or a rollback, builds with different versions write the same key. A build that finds
// another version computes its own state, and its next commit stores that. The commit also keeps the state that it
// replaces, as Head.Previous, so that the other build can resume from there instead of replaying the whole log.
// Migrate is needed only if the entries for a rebuild were trimmed.

const (
	// versionSampleSize is the most keys that Open checks for a missing Migrate. It reads them concurrently, so
	// that the store can group the reads.
	versionSampleSize = 128
	// versionSampleTimeout bounds how long that check delays Open.
	versionSampleTimeout = 5 * time.Second
)

// convert returns the state, in this build's Definition.Version, of a log that was last written with another version.
// It picks a snapshot to start from, migrates that snapshot if necessary, and applies the entries after it.
func (s *Service) convert(ctx context.Context, key string, log envelope.Log) (any, error) {
	base, err := s.model.baseOf(log)
	if err != nil {
		s.unusableKey.Store(new(key))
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

		base.State, err = s.model.encodeState(state)
		if err != nil {
			return nil, err
		}
	}

	return s.rebuild(ctx, key, base, log.Len)
}

// baseOf returns the snapshot from which this build continues a log of another version, or an [ErrVersion] if there
// is none. The snapshot has this build's version, or a lower one if the definition has a Migrate.
func (m *Model) baseOf(log envelope.Log) (envelope.Snapshot, error) {
	head := log.State
	previous := head.Previous

	// head.Previous is the state that the last change of version has replaced. To resume from it, it must exist and be
	// newer than the last deletion, and no entry after it may be trimmed.
	resumable := previous.Offset > head.Start && previous.Offset >= log.First
	hasAllEntries := head.Start >= log.First
	canMigrate := m.Migrate != nil

	switch {
	case resumable && previous.Version == m.Version:
		// Resume where this version left off.
		return previous, nil
	case hasAllEntries:
		// Rebuild from the zero state.
		return envelope.Snapshot{Version: m.Version, Offset: head.Start}, nil
	case canMigrate && head.Version < m.Version:
		// An upgrade: migrate the current state.
		return envelope.Snapshot{Version: head.Version, Offset: log.Len, State: head.State}, nil
	case canMigrate && resumable && previous.Version < m.Version:
		// A rollback to a version that never wrote the key, as when the key went from 1 to 3 and this build has 2:
		// migrate the previous state.
		return previous, nil
	case head.Version > m.Version:
		return envelope.Snapshot{}, fmt.Errorf("%w: %d is newer than this build's %d", ErrVersion, head.Version, m.Version)
	}
	return envelope.Snapshot{}, fmt.Errorf("%w: set Definition.Migrate to convert the state from version %d to %d",
		ErrVersion, head.Version, m.Version)
}

// checkVersionOf reads key, and returns an [ErrVersion] if this build cannot use it. It calls none of the user's
// functions.
func (s *Service) checkVersionOf(ctx context.Context, key string) error {
	log, err := s.Store.Read(ctx, key)
	if err != nil {
		return err
	}
	if log.Len == 0 || log.State.Deleted || log.State.Version == s.model.Version {
		return nil
	}

	_, err = s.model.baseOf(log)
	return err
}

// sampleVersions reads a sample of the keys, and logs an error if one of them needs a Migrate that the definition
// lacks. It does not make Open fail, because other keys may work, and it ignores errors of the store.
func (s *Service) sampleVersions(ctx context.Context) {
	// Only a trimmed key needs Migrate, and without retention keys are trimmed only on request. Version 0 has no lower
	// version to migrate from.
	mayLackMigrate := s.model.Retention.Entries != 0 && s.model.Version != 0 && s.model.Migrate == nil
	if !mayLackMigrate {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, versionSampleTimeout)
	defer cancel()

	keys, _, _ := s.Engine.ListLogs(ctx, "")
	var reads sync.WaitGroup
	for _, key := range keys[:min(len(keys), versionSampleSize)] {
		reads.Go(func() {
			err := s.checkVersionOf(ctx, key)
			if !errors.Is(err, ErrVersion) {
				return
			}

			first := s.unusableKey.CompareAndSwap(nil, &key)
			if first {
				s.model.Logger.ErrorContext(ctx, "goferry: this build cannot use trimmed keys of another version", logkey.Attr(key), "error", err)
			}
		})
	}
	reads.Wait()
}

// checkUnusableKey fails for as long as the last key that has failed with [ErrVersion] would do so again. Once that
// key is usable, the service forgets it.
func (s *Service) checkUnusableKey(ctx context.Context) error {
	key := s.unusableKey.Load()
	if key == nil {
		return nil
	}
	if err := s.checkVersionOf(ctx, *key); err != nil {
		return fmt.Errorf("goferry: key %s: %w", failure.Quote(*key), err)
	}

	s.unusableKey.CompareAndSwap(key, nil) // Keep a key that has failed in the meantime.
	return nil
}
