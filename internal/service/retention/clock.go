package retention

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// clockTolerance is how far two clocks may differ before that is reported.
const clockTolerance = time.Minute

// clock tells the time that all processes share: the database's if it has a clock, and otherwise the host's. It is
// read once, and continues from that reading by the monotonic clock.
type clock struct {
	reading time.Time // the shared time when it was read
	readAt  time.Time // the time on this process's clock when the reading arrived
	ofHost  bool      // The database has no clock.

	// processAhead is how far the clock of this process is certainly ahead of the shared clock. It is negative if the
	// process is behind.
	processAhead time.Duration
}

// readClock reads the shared clock, and compares it with the clock of this process.
func (w *Worker) readClock(ctx context.Context) (c clock, err error) {
	askedAt := time.Now()
	c.ofHost = w.Clock == nil
	if c.ofHost {
		c.reading = askedAt
	} else {
		c.reading, err = w.Clock.Now(ctx)
	}
	c.reading = c.reading.Round(0) // Without a monotonic reading, comparisons use the wall clock.
	c.readAt = time.Now()

	// The shared clock was read at some moment between askedAt and readAt. So only the distance by which the reading lies
	// outside that range proves a difference between the clocks.
	c.processAhead = max(0, askedAt.Sub(c.reading)) + min(0, c.readAt.Sub(c.reading))
	return c, err
}

func (c clock) now() time.Time { return c.reading.Add(time.Since(c.readAt)) }

// check returns an error if a clock is wrong now, or was wrong when one of the last two passes began.
func (c clock) check(p progress) error {
	if c.processAhead.Abs() > clockTolerance {
		difference := c.processAhead.Round(time.Second)
		return fmt.Errorf("the clock of this process differs from that of the database by %v", difference)
	}

	ahead := max(p.Began.Sub(c.now()), p.Previous.Sub(c.now()))
	if ahead > clockTolerance {
		return fmt.Errorf("a recent pass is dated %v in the future, so a clock is or was wrong", ahead.Round(time.Second))
	}
	return nil
}

// safeNow returns the earlier of two times, so that one clock that is ahead cannot make anything expire early. One is
// the time of this process. The other is the time of the database or, if the database has no clock, the start of the
// previous pass, if there was one.
func (c clock) safeNow(p progress) time.Time {
	times := []time.Time{time.Now(), c.now()}
	if c.ofHost && !p.Previous.IsZero() {
		times = append(times, p.Previous)
	}
	return slices.MinFunc(times, time.Time.Compare)
}
