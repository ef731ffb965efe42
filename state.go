package goferry

import (
	"context"
	"fmt"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/envelope"
)

// load reads a log with the entries of ids, and its state in this build's version.
func (s *Service[S, C, E]) load(store envelope.Store, ctx context.Context, key string, ids []string) (loaded stream[S], err error) {
	defer failure.Recover(&err)
	loaded.Log, err = store.ReadFor(ctx, key, ids)
	switch {
	case err != nil || loaded.Len == 0:
	case loaded.State.State == "":
		err = fmt.Errorf("%w: the log was not written by package goferry", backends.ErrUndecodable)
	case loaded.State.Version == s.model.Version:
		loaded.state, err = s.model.decodeState(loaded.State.State)
	default:
		loaded.state, err = s.convert(ctx, key, loaded.Log)
	}
	return loaded, err
}

// convert returns the state of a log that was last written with another version.
func (s *Service[S, C, E]) convert(ctx context.Context, key string, log envelope.Log) (none S, err error) {
	head, version := log.State, s.model.Version
	var base envelope.Snapshot
	if head.Previous.Version == version {
		base = head.Previous
	}
	switch {
	case base.Offset >= log.First:
		return s.rebuild(ctx, key, base, log.Len)
	case head.Version > version:
		return none, fmt.Errorf("%w: %d is newer than this build's %d", ErrVersion, head.Version, version)
	case s.model.Migrate == nil:
		return none, fmt.Errorf("%w: set Definition.Migrate to convert the state from version %d to %d", ErrVersion, head.Version, version)
	}
	state, err := s.model.Migrate(head.Version, []byte(head.State))
	if err != nil {
		return none, fmt.Errorf("migrate the state from version %d: %w", head.Version, err)
	}
	return state, nil
}

func (m *model[S, C, E]) decodeState(stored envelope.JSON) (state S, err error) {
	if stored == "" {
		return state, nil
	}
	if state, err = m.states.Decode([]byte(stored)); err != nil {
		return state, fmt.Errorf("%w: if the state type has changed, raise Definition.Version: %w", backends.ErrUndecodable, err)
	}
	return state, nil
}

// head returns what replaces the head of read when state is committed.
func (m *model[S, C, E]) head(read envelope.Log, state S) (head envelope.Head, err error) {
	defer failure.Recover(&err)
	encoded, err := m.states.Encode(state)
	head = envelope.Head{Version: m.Version, State: envelope.JSON(encoded)}
	switch old := read.State; {
	case read.Len > 0 && old.Version != m.Version:
		head.Previous = envelope.Snapshot{Version: old.Version, Offset: read.Len, State: old.State}
	case old.Previous.Offset >= read.First: // Otherwise no build can resume from it.
		head.Previous = old.Previous
	}
	return head, err
}

// commit is the write of the fold.
func (s *Service[S, C, E]) commit(store envelope.Store, ctx context.Context, key string, read, next stream[S]) (_ stream[S], err error) {
	if next.State, err = s.model.head(read.Log, next.state); err != nil {
		return next, &backends.Error{Op: "commit", Key: key, Class: backends.ErrRefused, Err: fmt.Errorf("%w: %w", backends.ErrInvalid, err)}
	}
	if next.Log, err = s.awaited.Commit(store, ctx, key, read.Log, next.Log); err != nil {
		return next, err
	}
	if read.State.Version != s.model.Version {
		s.rebuilds.forget(key)
	}
	for _, r := range s.relays {
		r.committed(key, read.Len, next.Log)
	}
	s.commits.Add(1)
	s.followers.notify(key)
	return next, nil
}
