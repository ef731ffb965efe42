package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/base/unshare"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/erase"
	"github.com/goferry/goferry/internal/store/bundled"
)

// Trim deletes the contents of the entries of key whose offsets are less than the parameter before. It returns the
// offset of the first entry that remains. The state, all IDs and the last entry stay.
//
// It stops at an entry that a view or a message still needs. A trimmed key cannot be rebuilt, so Trim first makes
// sure that this build can use the stored state: see [Service.secureState].
func (s *Service) Trim(ctx context.Context, key string, before int64) (first int64, err error) {
	key = unshare.Copy(key) // A lane or a shared transaction can outlive this call.
	first, mayHaveRemoved, err := s.trim(ctx, key, before)

	// A call that finds its entries trimmed may be repeating one whose scrub has failed. Only some engines remember that.
	wasTrimmed := err == nil && min(first, before) > 0
	mayOweScrub := wasTrimmed && !bundled.TraitsOf(s.Engine).FinishesScrubs
	if !mayHaveRemoved && !mayOweScrub {
		return first, err
	}

	if scrubErr := s.scrub(ctx, key, "trimmed"); err == nil {
		err = scrubErr
	}
	return first, err
}

// scrub removes the copies of erased data from the database's files. It does not wait for a scrub that the engine
// will finish later, because the reader that blocks it may be the caller's own. The error says that
// key is already in the given state, "trimmed" or "deleted".
func (s *Service) scrub(ctx context.Context, key, state string) error {
	isPending := func(err error) bool { return errors.Is(err, bundled.ErrScrubPending) }

	err := erase.Scrub(ctx, s.Engine, s.model.Retry.Until(isPending))
	if err != nil && !isPending(err) {
		return &scrubError{key: key, state: state, err: err}
	}
	return nil
}

// scrubError is the error of a Trim or a Delete that has done everything but its scrub.
type scrubError struct {
	key, state string
	err        error
}

func (e *scrubError) Error() string {
	return fmt.Sprintf("goferry: %s is %s, but the database's files may still have its data: %v", failure.Quote(e.key), e.state, e.err)
}

func (e *scrubError) Unwrap() error { return e.err }

// NotWritten implements [failure.NotWritten]. The call has written, even if the scrub was refused.
func (e *scrubError) NotWritten() bool { return false }

// trim calls [Service.secureState], and then removes the entries of key whose offsets are less than the parameter
// before. It leaves the costly [Service.scrub] to the caller. mayHaveRemoved is false only if trim has certainly
// removed nothing, and can be true with an error.
func (s *Service) trim(ctx context.Context, key string, before int64) (first int64, mayHaveRemoved bool, err error) {
	if err := checkKey("key", key); err != nil {
		return 0, false, err
	}

	// Package erase calls secure only if there is something to remove, and before it removes anything.
	secure := func(log envelope.Log) error {
		if err := s.secureState(ctx, key, log); err != nil {
			return fmt.Errorf("goferry: trim %s: %w", failure.Quote(key), err)
		}
		mayHaveRemoved = true
		return nil
	}
	first, err = s.admin().Trim(ctx, key, before, secure)
	return first, mayHaveRemoved, err
}

// secureState makes sure that this build can get the state of key without the entries of log, which are about to be
// trimmed. A state of this build's version must be decodable. A state of another version is converted and stored.
func (s *Service) secureState(ctx context.Context, key string, log envelope.Log) (err error) {
	defer failure.Recover(&err)

	if log.State.Deleted {
		return nil
	}
	if log.State.Version == s.model.Version {
		_, err := s.model.DecodeState(log.State.State)
		return err
	}

	if err := s.admit(ctx); err != nil {
		return err
	}

	// Stores commit a state only with an entry, so submit an empty one. Its ID lets concurrent and repeated
	// calls share that entry.
	id := envelope.StateID(s.model.Version, log.Len)
	out, err := s.lanes.Submit(ctx, request{Message: envelope.Message{To: key}, id: id})
	return cmp.Or(err, out.Result.err)
}
