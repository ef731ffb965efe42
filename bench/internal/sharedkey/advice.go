package sharedkey

import (
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/schedule"
)

// settings are the result of advise.
type settings struct {
	lanes     ferry.Config      // For the ferry, or an outbox's Options.Lanes.
	outbox    outbox.Config     // For outbox.New. Only its limits are set.
	retry     schedule.Schedule // The Retry of a fold or an outbox.
	viewRetry schedule.Schedule // The Retry of a ProjectedWrite.
	deadline  time.Duration     // The least that callers need.
}

// advise returns the settings for processes that each get up to perSecond inputs for one key, at its peak. An attempt is a
// batch that meets no other writer, without the view of a ProjectedWrite. view is the time of that whole projection, or
// zero for other pipelines.
//
// Before you set pools, read its limits in docs/tuning.md#pools-in-several-processes. The steadier the
// latency is, the smaller a distance suffices to starve a process. Before a rolling deployment sets pools, give all
// callers its deadline.
func advise(attempt, view time.Duration, processes int, perSecond float64, pools bool) (s settings) {
	commits := time.Duration(processes) * attempt
	cycle := commits + view

	s.deadline = 10 * cycle

	switch {
	case processes > 1 && pools:
		s.lanes.GatherBelow = 10 * cycle
		s.retry = schedule.Spaced(attempt/4).JitteredBetween(0, 1).And(schedule.Recurs(200))
		s.deadline *= 2
	case processes > 1:
		s.lanes.Linger = commits
		s.retry = schedule.Spaced(attempt).JitteredBetween(0, 1).And(schedule.Recurs(30))
	default:
		s.lanes.GatherBelow = 3 * cycle
		s.retry = schedule.Exponential(10 * time.Millisecond).Capped(200 * time.Millisecond).
			Jittered().And(schedule.Recurs(10))
	}

	s.lanes.BatchTimeout = max(s.deadline, 30*time.Second)

	if view > 0 {
		s.viewRetry = schedule.Recurs(0)

		// If the view hangs, a caller waits for its own batch and for the one ahead to time out.
		s.deadline = 3 * s.lanes.BatchTimeout
	}

	// A full batch does not linger, so a batch holds all inputs whose callers may be waiting.
	waiting := int(perSecond * s.deadline.Seconds())
	s.lanes.MaxBatch = max(waiting, 256)
	s.lanes.MaxQueued = max(4*waiting, 16384)

	// An outbox would otherwise split its requests. The size allows for rows of 1 KiB.
	if waiting > 500 {
		s.outbox = outbox.Config{MaxRequest: waiting, MaxRows: 2 * waiting, MaxBytes: waiting << 10}
	}
	return s
}
