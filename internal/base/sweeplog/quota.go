package sweeplog

import (
	"sync"
	"time"
)

// linesPerMinute bounds the lines about single visits, so that an outage does not flood the log.
const linesPerMinute = 20

// Quota enforces linesPerMinute. A minute begins with its first line, and lasts until Renew finds it over.
type Quota struct {
	mu    sync.Mutex
	began time.Time // guarded by mu; when the first line was counted
	lines int       // guarded by mu; the lines counted since then, including the omitted ones
}

// Take counts a line, and reports whether it may be logged.
func (q *Quota) Take() bool {
	q.mu.Lock()
	defer q.mu.Unlock()

	q.lines++
	if q.lines == 1 {
		q.began = time.Now()
	}
	return q.lines <= linesPerMinute
}

// Renew resets the quota if its minute is over, and then returns the number of lines omitted in that minute.
func (q *Quota) Renew() (omitted int) {
	q.mu.Lock()
	defer q.mu.Unlock()

	if time.Since(q.began) < time.Minute {
		return 0
	}

	omitted = max(q.lines-linesPerMinute, 0)
	q.lines = 0
	return omitted
}
