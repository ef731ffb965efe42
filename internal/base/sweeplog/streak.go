package sweeplog

import (
	"log/slog"
	"time"
)

const (
	// warnAfter is how long a failure must last before it is logged.
	warnAfter = time.Minute
	// warnAgainAfter is the pause between two warnings about the same failure.
	warnAgainAfter = 10 * time.Minute
)

// Streak is a series of failures without a success.
type Streak struct {
	since, warned time.Time
}

// Fail counts a failure, and reports whether a warning is due.
func (s *Streak) Fail() bool {
	if s.since.IsZero() {
		s.since = time.Now()
	}
	return time.Since(s.since) >= warnAfter && time.Since(s.warned) >= warnAgainAfter
}

// MarkWarned postpones the next warning, and returns the length of the streak for this one.
func (s *Streak) MarkWarned() slog.Attr {
	s.warned = time.Now()
	return slog.Duration("for", time.Since(s.since).Round(time.Second))
}
