package sharedkey

import (
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/schedule"
)

// settings are what the manual tells a user to choose.
type settings struct {
	lanes    ferry.Config
	retry    schedule.Schedule
	deadline time.Duration // Of the callers.
	limits   outbox.Config // The advice leaves these at their defaults.
}

// recommended is the schedule that the manual gives for fast stores, and the default of an outbox.
var recommended = schedule.Exponential(10 * time.Millisecond).Capped(200 * time.Millisecond).Jittered().And(schedule.Recurs(10))

const defaultBatchTimeout = 30 * time.Second

// advise has the formulas of docs/own-store.md, "If a write takes seconds".
func advise(attempt time.Duration, processes int) settings {
	oneEach := time.Duration(processes) * attempt

	s := settings{retry: recommended, deadline: 10 * oneEach}
	s.lanes.BatchTimeout = max(s.deadline, defaultBatchTimeout)

	if processes > 1 {
		s.lanes.Linger = oneEach
		s.retry = schedule.Spaced(attempt).JitteredBetween(0, 1).And(schedule.Recurs(30))
	} else {
		s.lanes.GatherBelow = gatherBelowFor(attempt)
	}
	return s
}

// gatherBelowFor returns a bound that hardly any attempt reaches, although their durations vary.
func gatherBelowFor(attempt time.Duration) time.Duration { return 3 * attempt }
