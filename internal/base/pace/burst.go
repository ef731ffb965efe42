package pace

import (
	"context"
	"time"

	"github.com/goferry/goferry/schedule"
)

// BurstInterval is the time between two bursts of [Pace.WaitForBurst]. It is well below the second for which a Pace
// keeps unused capacity, so waiting for a burst does not lower the rate.
const BurstInterval = 100 * time.Millisecond

// WaitForBurst is like [Pace.Wait], but a caller that has to wait continues only at the next multiple of
// [BurstInterval]. Concurrent callers then continue together instead of one by one, so a store can group their calls.
func (p *Pace) WaitForBurst(ctx context.Context, entries int) (bool, error) {
	pause, ok := p.reserve(ctx, entries)
	if !ok {
		return false, nil
	}

	if pause > 0 {
		sinceLastBurst := time.Duration(time.Now().Add(pause).UnixNano()) % BurstInterval
		pause += (BurstInterval - sinceLastBurst) % BurstInterval
	}
	return true, schedule.Sleep(ctx, pause)
}
