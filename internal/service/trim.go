package service

import (
	"cmp"
	"context"
	"fmt"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/pipeline/unshare"
	"github.com/goferry/goferry/internal/stable/erase"
	"github.com/goferry/goferry/schedule"
)

// Trim deletes the contents of the entries of key whose offsets are less than the parameter before. It returns the
// offset of the first entry that remains. The state, all IDs and the last entry stay.
//
// It stops at an entry that a view or a message still needs. A trimmed key cannot be rebuilt, so Trim first makes
// sure that this build can use the stored state: see [Service.secureState].
func (s *Service) Trim(ctx context.Context, key string, before int64) (first int64, err error) {
	key = unshare.Copy(key) // A lane or a shared transaction can outlive this call.
	first, mayHaveRemoved, err := s.trim(ctx, key, before)
	if mayHaveRemoved {
		s.scrub(ctx)
	}
	return first, err
}

// scrub removes the copies of erased data from the database's files. A backup can block that for as long as the backup
// runs, and Trim and Delete must not fail or wait because of it. So scrub retries only once, and then just logs the
// failure.
func (s *Service) scrub(ctx context.Context) {
	if err := erase.Scrub(ctx, s.Engine, schedule.Once()); err != nil {
		s.model.Logger.WarnContext(ctx, "goferry: the database keeps copies of erased data until a later Trim or Delete", "error", err)
	}
}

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
