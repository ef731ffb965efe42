package projected

import "context"

// inPace waits until what the visits have shown before has had its time, and counts so many entries
// more. If that takes as long as the visit may, it returns ErrBehind at once. Calls never wait,
// and neither does a visit that a call is waiting for.
func inPace(ctx context.Context, entries int) error {
	p := sweepingOf(ctx).pace
	if p == nil {
		return nil
	}
	if ok, _ := p.Wait(hurryOf(ctx), entries); ok {
		return ctx.Err()
	}
	return ErrBehind
}
