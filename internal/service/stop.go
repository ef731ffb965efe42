package service

import (
	"context"
	"time"

	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// finishCalls is the last step of Close before it cancels the background work. It lets no further call of a
// subscription begin, and waits for the running ones and for their checkpoints: see [relay.Calls].
//
// It leaves half of the time of ctx to the rest of Close, so that the wait cannot make Close fail.
func (s *Service) finishCalls(ctx context.Context) {
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}

	// Busy may miss the instant between a handler's return and its checkpoint. A cancelled delivery still gets a second
	// for that write.
	s.calls.Stop()
	for s.calls.Busy() {
		if err := schedule.Sleep(ctx, 5*time.Millisecond); err != nil {
			return
		}
	}
}

// stoppable wraps the handler of a subscription for [Service.finishCalls].
func stoppable(handle Handler) Handler {
	return func(ctx context.Context, m *Model, parts ...Part) error {
		s := workerOf(ctx).service
		if s == nil {
			return handle(ctx, m, parts...) // The call comes from an audit.
		}

		began := s.calls.Begin()
		defer s.calls.End(began)

		if s.calls.Stopped() {
			return projected.ErrBehind // This is not a failure, so the entry just stays pending.
		}
		return handle(ctx, m, parts...)
	}
}
