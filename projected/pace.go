package projected

import "context"

// waitForRate blocks until [Sweeper].Rate allows a visit to deliver another page, and counts the page's
// entries against the rate. If the wait would outlast the visit's deadline, it returns [ErrBehind] at once.
// Calls never wait, and neither does a visit that a call is waiting for.
func waitForRate(ctx context.Context, entries int) error {
	limiter := sweepValuesOf(ctx).pace
	if limiter == nil {
		return nil
	}

	// The error is dropped because preemption only cuts the wait short. The page is still delivered.
	inTime, _ := limiter.Wait(preemptionOf(ctx), entries)
	if !inTime {
		return ErrBehind
	}
	return ctx.Err()
}
