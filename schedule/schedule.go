package schedule

import (
	"fmt"
	"time"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/base/callctx"
)

// Schedule decides whether a function runs again after it has run, and after which delay.
//
// It is immutable: its methods return changed copies. It may be used concurrently. The zero value
// is [Stop].
type Schedule struct {
	// begin returns the steps of a new run. The first step is called at once and with the same
	// time, so that a step need not treat its first call differently.
	begin func(now time.Duration) stepFunc
}

// IsZero reports whether s is the zero value, for code that replaces that by a default. It is false
// for [Recurs](0), which ends at once too.
func (s Schedule) IsZero() bool { return s.begin == nil }

// stepFunc makes one decision of a run. If ok is false the delay means nothing. It may be called
// again after that, because [Schedule.Or] asks both sides for as long as either goes on.
type stepFunc func(tick) (delay time.Duration, ok bool)

// tick is what a step knows.
type tick struct {
	now    time.Duration  // since the first step of the [Run]
	err    error          // the error of the function, nil if it succeeded
	least  time.Duration  // how long that error asks to wait: see failure.RetryAfter
	random func() float64 // uniform in [0, 1)

	// spread is added to least, and jitter sets it. It is not part of the delay that a step returns, or a cap would remove it
	// and a factor would multiply least. It is nil if least is zero.
	spread *time.Duration
}

// stop is the step of a schedule that has ended.
func stop(tick) (time.Duration, bool) { return 0, false }

// at begins s at the time now of the run.
func (s Schedule) at(now time.Duration) stepFunc {
	if s.begin == nil {
		return stop
	}
	return s.begin(now)
}

// Start returns a new [Run] of s. Its time begins with the first [Run.Next].
func (s Schedule) Start() *Run { return &Run{schedule: s} }

// Run makes the decisions of a [Schedule] one after the other. [Schedule.Start] makes one. It must
// not be used concurrently.
type Run struct {
	schedule Schedule
	step     stepFunc      // nil before the first Next
	began    time.Time     // when Next was first called
	spread   time.Duration // the spread of the current tick
}

// Next decides what follows after the function has run and returned err. If ok is true, run it
// again after delay, which is never negative. Otherwise the schedule has ended, and all later calls
// return false too. The delay is at least as long as err asks for, whatever the schedule says: see
// [failure.RetryAfter]. Jitter makes that wait a little longer: see [Schedule.JitteredBetween].
//
// Schedules that count time include the time between two calls of Next. So call it when the
// function has returned, before the delay.
func (r *Run) Next(err error) (delay time.Duration, ok bool) {
	var now time.Duration
	if r.step == nil {
		r.began = time.Now()
		r.step = r.schedule.at(now)
	} else {
		now = time.Since(r.began)
	}

	t := tick{now: now, err: err, least: failure.After(err), random: callctx.Jitter}
	r.spread = 0
	if t.least > 0 {
		t.spread = &r.spread
	}

	delay, ok = r.step(t)
	if !ok {
		r.step = stop
		return 0, false
	}

	least := add(t.least, r.spread)
	return max(delay, least), true
}

func require(ok bool, format string, args ...any) {
	if !ok {
		panic("schedule: " + fmt.Sprintf(format, args...))
	}
}
