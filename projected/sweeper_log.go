package projected

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/goferry/goferry/failure"
)

// LogTo sets OnVisit and OnRound to functions that write to log. They log what each visit left
// pending and why, each key that it parked, listings that failed, and each visit or listing that is
// stuck, once. Beyond 20 such visits in a minute, one line gives their number. Visits after which
// nothing is pending, that lost a race to another write, or that reached their work limit
// ([ErrBehind]), are logged at debug level.
//
// Neither records nor inputs are logged. LogTo panics if log is nil.
func (s *Sweeper[K, ID]) LogTo(log *slog.Logger) {
	if log == nil {
		panic("projected: Sweeper.LogTo: log is nil")
	}
	var quota logQuota
	s.OnVisit = func(key K, left Projection[ID], err error) {
		switch {
		case failure.IsConflict(err):
			log.Debug("another write came before the sweep", "key", key)
		case errors.Is(err, ErrParked):
			log.Warn("parked a key", "key", key, "error", err)
		case errors.Is(err, ErrBehind):
			log.Debug("the view has come further", "key", key)
		case (err != nil || len(left) > 0) && !quota.take():
		case err != nil:
			log.Warn("sweeping failed", "key", key, "error", err)
		case len(left) > 0:
			log.Info("still pending after a sweep", "key", key, "entries", len(left), "causes", fmt.Sprint(left))
		default:
			log.Debug("swept", "key", key)
		}
	}
	var told map[Stuck]bool
	s.OnRound = func(round Round, err error) {
		if omitted := quota.renew(); omitted > 0 {
			log.Warn("more visits failed or were stuck than were logged", "omitted", omitted, "backing_off", round.BackingOff)
		}
		if err != nil {
			log.Warn("listing pending keys failed", "listed", round.Listed, "error", err)
		}
		now := make(map[Stuck]bool, len(round.Stuck))
		for _, stuck := range round.Stuck {
			if now[stuck] = true; !told[stuck] && (stuck.Key == nil || quota.take()) {
				stuck.log(log)
			}
		}
		told = now
	}
}

// log writes a warning about s.
func (s Stuck) log(log *slog.Logger) {
	took := slog.Duration("for", time.Since(s.Since))
	if s.Key == nil {
		log.Warn("listing pending keys is stuck", took)
	} else {
		log.Warn("a visit is stuck", "key", s.Key, took)
	}
}

// linesPerMinute bounds the lines about single visits, so that an outage does not flood the log.
const linesPerMinute = 20

// logQuota counts the lines of the minute that began with the first of them.
type logQuota struct {
	mu    sync.Mutex
	began time.Time // guarded by mu
	lines int       // guarded by mu; including those that were omitted
}

func (q *logQuota) take() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.lines++; q.lines == 1 {
		q.began = time.Now()
	}
	return q.lines <= linesPerMinute
}

// renew ends the minute if it is over, and returns the number of lines that it omitted.
func (q *logQuota) renew() (omitted int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if time.Since(q.began) >= time.Minute {
		omitted, q.lines = max(q.lines-linesPerMinute, 0), 0
	}
	return omitted
}
