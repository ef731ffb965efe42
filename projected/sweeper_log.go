package projected

import (
	"errors"
	"log/slog"
	"time"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/base/logkey"
	"github.com/goferry/goferry/internal/base/redact"
	"github.com/goferry/goferry/internal/base/stack"
	"github.com/goferry/goferry/internal/base/sweeplog"
)

// LogTo sets OnVisit and OnRound to functions that write to log. Call it before Run. The levels are:
//
//   - Warning: a visit or a scan has failed or has become stuck, or a key was parked.
//   - Info: a visit has left some rows pending. The line gives their number and up to three causes.
//   - Debug: a visit has finished its key, has lost a race against a writer, or has delivered a part of
//     a log's backlog ([ErrBehind]).
//
// If the same rows stay pending for a minute, there is also the warning "the rows of a key keep
// failing". That warning is repeated every ten minutes, and is given for at most 20 keys in a minute.
//
// An outage does not flood the log. At most 20 visits a minute are logged as failed, stuck or
// incomplete, and one more line gives the number of the others.
//
// Records and inputs are never logged, and the errors of visits pass through [Redact]. After a panic,
// the attribute "panic_at" has the files and lines that led to it. LogTo panics if log is nil.
func (s *Sweeper[K, ID]) LogTo(log *slog.Logger) {
	if log == nil {
		panic("projected: Sweeper.LogTo: log is nil")
	}

	l := &sweepLogger[K, ID]{log: log}
	s.OnVisit = l.onVisit
	s.OnRound = l.onRound
}

// sweepLogger implements the hooks that [Sweeper.LogTo] sets.
type sweepLogger[K, ID comparable] struct {
	log     *slog.Logger
	quota   sweeplog.Quota
	lasting sweeplog.Lasting[K, ID] // It has its own quota, which lines at info level cannot use up.

	// wasStuck has what was stuck in the previous report. Only onRound uses it, and its calls do not overlap.
	wasStuck map[Stuck]bool
}

// onVisit logs the result of one visit.
func (l *sweepLogger[K, ID]) onVisit(key K, pending Projection[ID], err error) {
	switch {
	case failure.IsConflict(err):
		l.log.Debug("another write came before the sweep", logkey.Attr(key))
	case errors.Is(err, ErrParked):
		l.log.Warn("parked a key", logkey.Attr(key), "error", redact.Error(err), stack.Attr(err))
	case errors.Is(err, ErrBehind):
		l.log.Debug("the view has come further", logkey.Attr(key))
	case err != nil:
		if l.quota.Take() {
			l.log.Warn("sweeping failed", logkey.Attr(key), "error", redact.Error(err), stack.Attr(err))
		}
	case len(pending) > 0:
		if l.quota.Take() {
			l.log.Info("still pending after a sweep", logkey.Attr(key), "entries", len(pending), "causes", sweeplog.Causes(pending, Redact))
		}
		if length, due := l.lasting.Fail(key, pending); due {
			l.log.Warn("the rows of a key keep failing", logkey.Attr(key), length, "rows", len(pending), "causes", sweeplog.Causes(pending, Redact))
		}
	default:
		l.lasting.Succeed(key)
		l.log.Debug("swept", logkey.Attr(key))
	}
}

// onRound logs the number of omitted lines, a failed listing, and whatever has become stuck since its last call.
func (l *sweepLogger[K, ID]) onRound(round Round, err error) {
	omitted := l.quota.Renew()
	if omitted > 0 {
		l.log.Warn("more visits failed or were stuck than were logged", "omitted", omitted, "backing_off", round.BackingOff)
	}
	if err != nil {
		l.log.Warn("listing pending keys failed", "listed", round.Listed, "error", err, stack.Attr(err))
	}

	isStuck := make(map[Stuck]bool, len(round.Stuck))
	for _, stuck := range round.Stuck {
		isStuck[stuck] = true
		if !l.wasStuck[stuck] {
			l.warnStuck(stuck)
		}
	}
	l.wasStuck = isStuck
}

// warnStuck logs a stuck listing, or a stuck visit if the quota allows.
func (l *sweepLogger[K, ID]) warnStuck(stuck Stuck) {
	took := slog.Duration("for", time.Since(stuck.Since))
	if stuck.Key == nil {
		l.log.Warn("listing pending keys is stuck", took)
		return
	}

	if l.quota.Take() {
		l.log.Warn("a visit is stuck", logkey.Attr(stuck.Key), took)
	}
}
