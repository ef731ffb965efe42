package service

import (
	"context"

	"github.com/goferry/goferry/internal/base/paniclog"
)

// batchFunc is the function that the lanes call for each batch.
type batchFunc = func(ctx context.Context, key string, requests []request) ([]outcome, error)

// loggingPanics returns call with a log of the panics that fail a single request: those of decide, of Messages and of a
// route's rule. Their batch succeeds, so the lanes do not log them.
//
// The step does not log them, because it also runs on states that turn out to be stale. Nor does Submit, whose caller may
// have left.
func (s *Service) loggingPanics(call batchFunc) batchFunc {
	panics := paniclog.New(s.model.Logger)

	return func(ctx context.Context, key string, requests []request) ([]outcome, error) {
		outs, err := call(ctx, key, requests)
		for i := range outs {
			if cause := outs[i].Result.err; cause != nil {
				panics.Warn(ctx, "goferry: a command has panicked", key, cause)
			}
		}
		return outs, err
	}
}
