package service

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/envelope"
)

// load reads a log with the entries of ids, and its state in this build's version.
func (s *Service) load(store envelope.Store, ctx context.Context, key string, ids []string) (loaded stream, err error) {
	defer failure.Recover(&err)
	loaded.state = s.model.zero
	loaded.Log, err = store.ReadFor(ctx, key, slices.Compact(slices.Clone(ids))) // Many replies may refer to one large entry.
	switch {
	case err != nil || loaded.Len == 0 || loaded.State.Deleted:
	case loaded.State.State == "":
		err = envelope.ErrForeign
	case loaded.State.Version == s.model.Version:
		if loaded.state, err = s.model.DecodeState(loaded.State.State); err != nil {
			loaded.state, err = s.salvage(ctx, key, loaded.Log, err)
		}
	default:
		loaded.state, err = s.convert(ctx, key, loaded.Log)
	}
	if err == nil && len(ids) > 0 { // It is read for a commit.
		loaded.floor, err = s.model.starts.floor(ctx, store, key, loaded.Log)
	}
	if err == nil && len(ids) > 0 {
		loaded.unused, err = s.isUnused(ctx, store, key, loaded)
	}
	return loaded, err
}

// salvage rebuilds a state that was stored although it cannot be decoded, or returns cause. The
// result must encode to the stored bytes: otherwise a build with other types or rules wrote them.
func (s *Service) salvage(ctx context.Context, key string, log envelope.Log, cause error) (_ any, err error) {
	if log.First > log.State.Start {
		return nil, cause
	}
	state, err := s.rebuild(ctx, key, envelope.Snapshot{Offset: log.State.Start}, log.Len)
	if failure.IsPermanent(err) {
		return nil, cause
	} else if err != nil {
		return nil, err
	}
	pointer := reflect.New(s.model.StateType) // MarshalJSON may have a pointer receiver.
	pointer.Elem().Set(reflect.ValueOf(state))
	if encoded, err := json.Marshal(pointer.Interface()); err != nil || envelope.JSON(encoded) != log.State.State {
		return nil, cause
	}
	return state, nil
}

// DecodeState returns the zero state if nothing is stored.
func (m *Model) DecodeState(stored envelope.JSON) (state any, err error) {
	if stored == "" {
		return m.zero, nil
	}
	if state, err = m.states.Decode([]byte(stored)); err != nil {
		return state, fmt.Errorf("%w: if the state type has changed, raise Definition.Version: %w", backends.ErrUndecodable, err)
	}
	return state, nil
}

func (m *Model) encodeState(state any) (envelope.JSON, error) {
	encoded, err := m.states.Encode(state)
	if err != nil {
		return "", stateLimit.invalid(err)
	}
	return envelope.JSON(encoded), nil
}

// roundTrip returns the encoding of state and what that decodes to, or state itself with an error.
func (m *Model) roundTrip(state any) (_ any, encoded envelope.JSON, err error) {
	value := reflect.ValueOf(state)
	if err = stateLimit.checkValue(value); err == nil {
		encoded, err = m.encodeState(state)
	}
	if err == nil {
		decoded, decodeErr := m.states.Decode([]byte(encoded))
		if decodeErr == nil {
			return decoded, encoded, nil
		}
		err = stateLimit.invalid(fmt.Errorf("it would not be read back: %w", decodeErr))
	}
	// A rejection on a new key stores the zero state, which a type such as an enum may not allow.
	if zero, nullErr := m.DecodeState(envelope.ZeroState); nullErr == nil && value.IsZero() {
		return zero, envelope.ZeroState, nil
	}
	return state, "", err
}

// head returns what replaces the head of read when next is committed.
func (m *Model) head(read envelope.Log, next stream) (head envelope.Head, err error) {
	defer failure.Recover(&err)
	head, err = envelope.Head{Version: m.Version, State: next.encoded, Start: next.State.Start, Deleted: next.State.Deleted}, next.invalid
	if err == nil && head.State == "" {
		head.State, err = m.encodeState(next.state)
	}
	if err == nil {
		err = m.stateLimitAfter(read.State.State).checkEncoded(head.State)
	}
	if read.State.Deleted && !head.Deleted { // Any build may have trimmed what the key has rejected.
		head.Start = read.Len
	}
	switch old := read.State; {
	case read.Len > 0 && old.Version != m.Version && !old.Deleted:
		head.Previous = envelope.Snapshot{Version: old.Version, Offset: read.Len, State: old.State}
	case old.Previous.Offset >= read.First: // Otherwise no build can resume from it.
		head.Previous = old.Previous
	}
	return head, err
}

// commit is the write of the fold.
func (s *Service) commit(store envelope.Store, ctx context.Context, key string, read, next stream) (_ stream, err error) {
	if next.State, err = s.model.head(read.Log, next); err != nil {
		if !errors.Is(err, ErrInvalid) { // A panic. Only a permanent error splits the batch.
			err = stateLimit.invalid(err)
		}
		return next, &backends.Error{Op: "commit", Key: key, Class: backends.ErrRefused, Err: err}
	}
	ctx = s.withHints(ctx, key, next)
	stored, err := s.awaited.Commit(store, ctx, key, read.Log, next.Log)
	if errors.Is(err, backends.ErrTooLarge) && next.State.Previous.State != "" { // It must not take the room of the state.
		next.State.Previous = envelope.Snapshot{}
		stored, err = s.awaited.Commit(store, ctx, key, read.Log, next.Log)
	}
	if next.Log = stored; err != nil {
		return next, err
	}
	if read.State.Version != s.model.Version {
		s.rebuilds.forget(key)
	}
	s.remember(key, read.Log, next)
	s.committed(key, read.Len, next.Log)
	return next, nil
}

// committed starts the background work for what this process has appended to a log of length before.
func (s *Service) committed(key string, before int64, stored envelope.Log) {
	s.couriers.Committed(key, stored)
	for _, r := range s.relays {
		r.Committed(key, before, stored)
	}
	s.commits.Add(1)
	s.followers.Notify(key, stored.Len)
}
