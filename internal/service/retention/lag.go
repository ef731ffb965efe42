package retention

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/goferry/goferry/internal/service/envelope"
)

// warningInterval is how often a pass that is behind logs that.
const warningInterval = 10 * time.Minute

// coveredSince returns when the last complete pass began. The very first pass is judged by its own start. It returns
// the zero time if no pass has begun.
func (p progress) coveredSince() time.Time {
	if p.unfinished() {
		return cmp.Or(p.Previous, p.Began)
	}
	return p.Began
}

// lag returns how long ago the pass after the last complete one was due. While retention keeps up, that is zero between
// passes, and otherwise the time that the running pass has taken so far.
func (p progress) lag(now time.Time, interval time.Duration) time.Duration {
	since := p.coveredSince()
	if since.IsZero() {
		return 0
	}
	return max(0, now.Sub(since)-interval)
}

// Lag reads how late the passes of all processes are: see progress.lag.
func (w *Worker) Lag(ctx context.Context) (time.Duration, error) {
	_, c, p, err := w.load(ctx)
	if err != nil {
		return 0, err
	}
	return p.lag(c.now(), w.interval()), nil
}

// checkLag returns an error if the last complete pass began too long ago, or if failures keep the first one from
// beginning.
func (w *Worker) checkLag(c clock, p progress, maxLag time.Duration) error {
	why := "none is running"
	if p.unfinished() {
		why = "is Retention.Rate too low, or is the pass often interrupted?"
	}

	w.mu.Lock()
	defer w.mu.Unlock()

	if w.lastErr != nil {
		why = w.lastErr.Error()
	}
	began := p.coveredSince()

	switch {
	case began.IsZero() && w.lastErr != nil:
		return fmt.Errorf("no pass has ever begun: %s", why)
	case p.lag(c.now(), w.interval()) > max(w.Entries, maxLag):
		return fmt.Errorf("passes are %v behind: %s", c.now().Sub(began).Round(time.Second), why)
	}
	return nil
}

// warnIfBehind logs a warning if the running pass is as late as makes Health fail. Only the process that runs the pass
// calls it, so one process logs for all.
func (w *Worker) warnIfBehind(ctx context.Context, c clock) {
	w.mu.Lock()
	p := w.progress
	w.mu.Unlock()

	p.Renewed = c.now() // The pass is running.
	lag := p.lag(c.now(), w.interval())
	if lag <= w.Entries || time.Now().Before(w.quietUntil) {
		return
	}

	advice := "the database is the limit, so a higher Retention.Rate would not help"
	if w.Pace.Limiting() {
		advice = "if this recurs, raise Retention.Rate"
	}

	w.quietUntil = time.Now().Add(warningInterval)
	w.Logger.WarnContext(ctx, "goferry: retention is behind", "lag", lag.Round(time.Second), "rate", w.rate(), "advice", advice)
}

// Status describes the passes of one service for a tool that does not know its policy.
type Status struct {
	// Lag is that of [Worker.Lag]. LagKnown is false if the progress was stored by release 0.8 or an earlier one.
	Lag      time.Duration
	LagKnown bool
	// Age is how long ago the last complete pass began or, if there is none, the first pass.
	Age time.Duration
	// Skipped is the number of keys that the last complete pass has skipped.
	Skipped int
}

// ReadStatus reads the status of service from control, which has the logs of [Namespace]. The parameter now is the time
// of the database or, if that has no clock, of the host.
func ReadStatus(ctx context.Context, control envelope.Store, service string, now time.Time) (Status, error) {
	_, p, err := readProgress(ctx, control, service)
	if err != nil || p.Began.IsZero() {
		return Status{}, err
	}

	status := Status{Age: max(0, now.Sub(p.coveredSince())), Skipped: p.Failed.Keys}
	if p.Interval > 0 {
		status.Lag = p.lag(now, p.Interval)
		status.LagKnown = true
	}
	return status, nil
}
