package retention

import (
	"context"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/schedule"
)

const (
	// callCost is what one call to the store counts against Worker.Rate, where one entry counts as 1.
	callCost = 10
	// callTimeout limits one call to the store, including its retries.
	callTimeout = 30 * time.Second
)

// pace waits until the rate limit allows more work, and counts cost against it. If the engine can group calls, those
// that wait continue in bursts. Calls that were spread evenly would each find the engine idle, and share nothing.
func (w *Worker) pace(ctx context.Context, cost int) error {
	wait := w.Pace.Wait
	if w.Shared {
		wait = w.Pace.WaitForBurst
	}

	_, err := wait(ctx, cost)
	return err
}

// call makes one call to the store, within the worker's rate limit, with a timeout and with retries. It returns a
// panic as an error.
func call[T any](ctx context.Context, w *Worker, do func(context.Context) (T, error)) (zero T, err error) {
	defer failure.Recover(&err)

	if err := w.pace(ctx, callCost); err != nil {
		return zero, err
	}

	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()

	return schedule.RetryFailures[*backends.Error](ctx, w.Retry, do)
}

// callWithoutResult runs do, which returns only an error, through [call].
func callWithoutResult(ctx context.Context, w *Worker, do func(context.Context) error) error {
	_, err := call(ctx, w, func(ctx context.Context) (struct{}, error) { return struct{}{}, do(ctx) })
	return err
}
