package projected

import "context"

// waitForRate blocks until [Sweeper].Rate allows a visit to deliver another page, and counts the page's entries
// against the rate. If the wait would outlast the visit's deadline, it returns [ErrBehind] at once. A [Provided.Call]
// never waits here, and neither does a visit that a Call is waiting for.
func waitForRate(ctx context.Context, entries int) error {
	limiter := sweepValuesOf(ctx).pace
	if limiter == nil {
		return nil
	}

	// Wait fails if the visit is preempted, because a Provided.Call or another visit waits for the key. That error is
	// dropped: preemption only cuts the wait short, and the page is still delivered.
	inTime, _ := limiter.Wait(preemptionOf(ctx), entries)
	if !inTime {
		return ErrBehind
	}
	return ctx.Err()
}
