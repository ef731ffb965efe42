package goferry

import (
	"cmp"
	"context"
	"fmt"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/envelope"
)

// Trim deletes the contents of key's entries below the offset before, and returns the offset of the
// first that remains. The state, the last entry and all IDs are kept. It stops with
// [backends.ErrHeldUp] at an entry that a view or a message still needs.
//
// If the stored state has another version, Trim first stores this build's, by appending an entry
// without events that views receive like any other. If this build cannot read the state, Trim
// deletes nothing and returns the reason.
//
// A trimmed key cannot be rebuilt, so later versions need [Definition].Migrate, and an earlier one
// can use the key only while the entries after its last commit remain.
func (s *Service[S, C, E]) Trim(ctx context.Context, key string, before int64) (first int64, err error) {
	log, err := retryRead(ctx, s.model.Retry, key, func(ctx context.Context) (envelope.Log, error) { return s.store.Read(ctx, key) })
	// Later entries may come from another build, and this one needs them to catch up.
	before = min(before, log.Len-1)
	if err != nil || before <= log.First {
		return log.First, err
	}
	if err := s.secureState(ctx, key, log); err != nil {
		return log.First, fmt.Errorf("goferry: trim %s: %w", failure.Quote(key), err)
	}
	return s.logs.Trim(ctx, key, before)
}

// secureState makes sure that this build can get the state of key without the entries of log.
func (s *Service[S, C, E]) secureState(ctx context.Context, key string, log envelope.Log) (err error) {
	defer failure.Recover(&err)
	switch {
	case log.State.State == "":
		return envelope.ErrForeign
	case log.State.Version == s.model.Version:
		_, err := s.model.decodeState(log.State.State)
		return err
	}
	if err := s.admit(ctx); err != nil {
		return err
	}
	// Stores commit a state only with an entry. The ID lets concurrent and repeated calls share one.
	id := fmt.Sprintf("%sstate:%d:%d", reserved, s.model.Version, log.Len)
	out, err := s.lanes.Submit(ctx, request{Message: envelope.Message{To: key}, id: id})
	return cmp.Or(err, out.Result.err)
}
