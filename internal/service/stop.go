package service

import (
	"context"
	"time"

	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// stopTime is what finishCalls leaves to the rest of Close, so that its wait does not make Close miss a deadline. A
// cancelled delivery may try for a second to write its checkpoint.
const stopTime = 1500 * time.Millisecond

// maxFinishTime limits the wait of finishCalls. It covers a handler call and two writes of two seconds each. Without it,
// older calls that return one after another would keep Close waiting for their checkpoints.
const maxFinishTime = 6 * time.Second

// finishCalls is the last step of Close before it cancels the background work. It lets no further call of a
// subscription begin, and waits for the running ones and for their checkpoints: see [relay.Calls].
func (s *Service) finishCalls(ctx context.Context) {
	limit := maxFinishTime
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline)-stopTime)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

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
