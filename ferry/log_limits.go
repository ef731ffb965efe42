package ferry

import (
	"log/slog"
	"sync"
	"time"
)

// In an outage every batch fails, and on many keys that would be a log record for each input.
const (
	failurePeriod     = time.Second // In a longer one, a trickle of bad inputs would use up the limit and hide a short outage.
	maxFailures       = 100
	maxFailuresPerKey = 10 // One key must not hide the others.
)

// failureCounter limits the log records about failed batches, or those about failed projections.
type failureCounter struct {
	mu          sync.Mutex
	periodStart time.Time   // guarded by mu
	logged      int         // guarded by mu; the log records of this period
	loggedByKey map[any]int // guarded by mu; the same for each key
	omitted     int         // guarded by mu; the failures since the last log record
}

// add counts one failure of key, and reports whether to log it. If so, omitted is the number of failures since the last
// log record.
func (f *failureCounter) add(key any) (omitted int, due bool) {
	if !hashable(key) { // A wrapper of the observer has replaced it, for example to hide it.
		key = nil
	}

	f.mu.Lock()
	defer f.mu.Unlock()

	if time.Since(f.periodStart) >= failurePeriod {
		f.periodStart = time.Now()
		f.logged = 0
		f.loggedByKey = map[any]int{}
	}

	if f.logged >= maxFailures || f.loggedByKey[key] >= maxFailuresPerKey {
		f.omitted++
		return 0, false
	}

	f.logged++
	f.loggedByKey[key]++

	omitted = f.omitted
	f.omitted = 0
	return omitted, true
}

// withOmitted adds the attribute "omitted" to log, unless it is zero.
func withOmitted(log *slog.Logger, omitted int) *slog.Logger {
	if omitted == 0 {
		return log
	}
	return log.With(slog.Int("omitted", omitted))
}

// rejectionCounter limits the log records about rejected inputs to one a second for each queue limit.
type rejectionCounter struct {
	mu       sync.Mutex
	unlogged map[Bound]int       // guarded by mu; the rejections since the last log record
	loggedAt map[Bound]time.Time // guarded by mu; the time of the last log record
}

// add counts one rejection. It returns how many to log now, or 0 if the last log record for this limit is less than a
// second old. Those that remain unlogged wait for a later rejection. No timer logs them, because an observer is never
// closed and so could not stop a timer.
func (r *rejectionCounter) add(bound Bound) int {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.loggedAt == nil {
		r.unlogged = map[Bound]int{}
		r.loggedAt = map[Bound]time.Time{}
	}

	r.unlogged[bound]++
	if last, ok := r.loggedAt[bound]; ok && time.Since(last) < time.Second {
		return 0
	}

	n := r.unlogged[bound]
	r.unlogged[bound] = 0
	r.loggedAt[bound] = time.Now()
	return n
}
