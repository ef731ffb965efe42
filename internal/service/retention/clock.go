package retention

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// tolerance is how far two clocks may differ before that is reported.
const tolerance = time.Minute

// clock is the time that all processes share: that of the database if it has a clock, and otherwise
// that of the host. It continues from one reading by the monotonic clock.
type clock struct {
	reading, taken time.Time
	ofHost         bool
	ahead          time.Duration // How far the process is certainly ahead. It is negative if that is behind.
}

func (w *Worker) readClock(ctx context.Context) (c clock, err error) {
	asked := time.Now()
	if c.reading, c.ofHost = asked, w.Clock == nil; !c.ofHost {
		c.reading, err = w.Clock.Now(ctx)
	}
	c.reading, c.taken = c.reading.Round(0), time.Now()
	c.ahead = max(0, asked.Sub(c.reading)) + min(0, c.taken.Sub(c.reading))
	return c, err
}

func (c clock) now() time.Time { return c.reading.Add(time.Since(c.taken)) }

// check reports a clock that is wrong now, or was wrong when one of the last two passes began.
func (c clock) check(p progress) error {
	if c.ahead.Abs() > tolerance {
		return fmt.Errorf("the clock of this process differs from that of the database by %v", c.ahead.Round(time.Second))
	}
	if ahead := max(p.Began.Sub(c.now()), p.Previous.Sub(c.now())); ahead > tolerance {
		return fmt.Errorf("a recent pass is dated %v in the future, so a clock is or was wrong", ahead.Round(time.Second))
	}
	return nil
}

// safe returns a time that two witnesses agree has passed: this process, and the database or, if
// that has no clock, the previous pass.
func (c clock) safe(p progress) time.Time {
	times := []time.Time{time.Now(), c.now()}
	if c.ofHost && !p.Previous.IsZero() {
		times = append(times, p.Previous)
	}
	return slices.MinFunc(times, time.Time.Compare)
}
