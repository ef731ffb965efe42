package durable

import (
	"errors"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/internal/base/badinput"
)

// This file decides whether an input is to blame for a commit that is too large: see failure.IsBadInput.

// excuseIfFull returns err, which is the engineError of a commit of so many bytes. If the commit was too large because
// of stored, the body or state that it was to replace, the result blames no input.
func excuseIfFull[S any](err error, states codec.Codec[S, []byte], stored S, commitBytes int) error {
	refusal, ok := errors.AsType[*backends.Error](err)
	if !ok || !errors.Is(refusal.Err, backends.ErrTooLarge) {
		return err
	}

	encoded, encodeErr := encodeBytes(states, func() S { return stored })
	if encodeErr == nil && !badinput.RecordIsFull(len(encoded), commitBytes) {
		return err
	}

	excused := *refusal
	excused.Err = badinput.Shared(refusal.Err)
	return &excused
}

// idChecker is bundled.IDChecker, whose package imports this one.
type idChecker interface {
	CheckIDs(key string, ids []string) error
}

// excuseIfFull is that function for the commit of state and added to a log whose state was stored.
func (s *LogStore[K, S, ID, T]) excuseIfFull(err error, keyText string, stored S, state []byte, added []StoredEntry) error {
	if !errors.Is(err, backends.ErrTooLarge) {
		return err
	}

	commitBytes := len(state)
	ids := make([]string, len(added))
	for i, entry := range added {
		commitBytes += len(entry.ID) + len(entry.Body)
		ids[i] = entry.ID
	}

	if checker, ok := As[idChecker](s.engine); ok && checker.CheckIDs(keyText, ids) != nil {
		return err // An ID is too long, whatever the state is.
	}
	return excuseIfFull(err, s.states, stored, commitBytes)
}
