package goferry

import (
	"context"
	"errors"
	"fmt"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/stuck"
)

// RejectMessages gives up on the undelivered messages of the entry at offset, which must be the one
// that blocks the messages of key; ferryctl pending shows it. Each receiver records reason as if
// its decide had returned it, so the sender gets the compensation and its later messages proceed.
//
// A message is either applied or compensated, exactly once, even if its receiver recovers during
// the call. The result counts the entry's messages that their receivers' logs hold as rejected, so
// zero means that none needed it. After an error it is safe to repeat the call.
//
// It fails with [ErrInvalid] if the entry is not stuck, or if what is stuck is a compensation.
func (s *Service[S, C, E]) RejectMessages(ctx context.Context, key string, offset int64, reason Rejection) (rejected int, err error) {
	if err := checkKey("key", key); err != nil {
		return 0, err
	}
	messages, err := stuck.Entry{Store: s.store, Key: key, Offset: offset}.Reject(ctx, string(reason), s.model.Retry)
	if errors.Is(err, backends.ErrInvalid) {
		return 0, fmt.Errorf("%w: %w", ErrInvalid, err)
	} else if err != nil {
		return 0, fmt.Errorf("goferry: reject messages: %w", err)
	}
	s.commits.Add(1)
	for _, m := range messages {
		if m.Status == stuck.Rejected {
			rejected++
		}
	}
	return rejected, nil
}
