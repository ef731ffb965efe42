// Package retention trims old entries of a service and forgets their IDs, in the background. See
// docs/retention.md and docs/adr/0097.
package retention

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/pipeline/pace"
	"github.com/goferry/goferry/schedule"
)

// Namespace has one log for each service with a policy. Its state is a progress.
const Namespace = "goferry.retention"

const (
	// lease is how long a pass belongs to a process that has stopped renewing it.
	lease = 15 * time.Second
	// releaseTime is how long a worker that is stopped may take to store its progress.
	releaseTime = 2 * time.Second
)

// Logs are the logs of one namespace, as bytes and decoded.
type Logs struct {
	Engine durable.Expirer
	Store  envelope.Store
}

// Worker applies the policy of one service. Set all exported fields before Run.
type Worker struct {
	Name         string
	Entries, IDs time.Duration
	Pace         *pace.Pace
	Rate         int // of Pace, or zero for its default
	// Data has the logs of the service, and Control those of [Namespace].
	Data, Control Logs
	Clock         durable.Clock // nil if the database has none
	// Secure fails unless the state of key can be read without the entries of log.
	Secure func(ctx context.Context, key string, log envelope.Log) error
	// DropPrevious removes the state of the previous version if an entry below before has outdated it.
	DropPrevious func(ctx context.Context, key string, before int64) error
	// Remove removes the log of key if it is finished, and is still log. It is nil if all keys stay.
	Remove func(ctx context.Context, key string, log envelope.Log) error
	// Senders returns the services that may deliver to this one. It is called only if Remove is set.
	Senders func(ctx context.Context) ([]string, error)
	// Version is that of the states that Remove examines.
	Version int
	// Open returns the logs of a namespace of the database, and AnyLog the checkpoints of one of them.
	Open   func(namespace string) envelope.Store
	AnyLog func(ctx context.Context, namespace string) (envelope.Log, error)
	// Hurry, unless it is zero, divides the margins of the horizon. A slow delivery may then be applied twice.
	Hurry  int
	Retry  schedule.Schedule
	Logger *slog.Logger

	idle atomic.Bool

	mu          sync.Mutex
	progress    progress // guarded by mu during a pass
	interrupted error    // of the last attempt; guarded by mu
}

// progress is what the processes of a service share. Its times are those of a [clock]. A build that does
// not know a field removes it, so each may be zero.
type progress struct {
	position // of the latest pass

	Began    time.Time `json:"began"`              // of the latest pass
	Previous time.Time `json:"previous,omitzero"`  // when the pass before it began
	Renewed  time.Time `json:"renewed"`            // zero once the latest pass has ended
	Cutoffs  cutoffs   `json:"-"`                  // of this process in that pass
	Earliest cutoffs   `json:"earliest,omitzero"`  // of all processes in that pass
	Examined cutoffs   `json:"examined,omitzero"`  // Earliest of the last pass that has ended without a failure
	Failing  failures  `json:"failing"`            // in the latest pass
	Failed   failures  `json:"failed,omitzero"`    // in the last that has ended
	Horizons horizons  `json:"horizons,omitempty"` // Release c356395 has "horizon", which covers only messages.
}

type failures struct {
	Keys  int    `json:"keys"`
	First string `json:"first"`
}

// Run works until ctx ends. If that interrupts a pass, it stores the progress and releases the lease.
func (w *Worker) Run(ctx context.Context) {
	for wait := time.Duration(0); schedule.Sleep(ctx, wait) == nil; {
		var err error
		if wait, err = w.passIfDue(ctx); err != nil {
			wait = min(w.interval(), time.Minute)
		}
		if ctx.Err() != nil || failure.IsConflict(err) { // Another process has the lease.
			err = nil
		} else if err != nil {
			w.Logger.WarnContext(ctx, "goferry: retention is interrupted", "error", err)
		}
		w.mu.Lock()
		w.interrupted = err
		w.mu.Unlock()
		w.idle.Store(true)
	}
}

// Busy reports whether Run is in a pass, or has yet to find out whether one is due.
func (w *Worker) Busy() bool { return !w.idle.Load() }

// Health reports a wrong clock, the keys that the last pass of any process has skipped, and that no pass
// has ended in time, whatever the cause.
func (w *Worker) Health(ctx context.Context, maxLag time.Duration) error {
	_, c, p, err := w.load(ctx)
	if err != nil {
		return err
	}
	errs := []error{c.check(p)}
	if p.Failed.Keys > 0 {
		errs = append(errs, fmt.Errorf("the last pass has skipped %d keys, such as %s", p.Failed.Keys, p.Failed.First))
	}
	done, why := p.Began, "none is running"
	if !p.Renewed.IsZero() {
		done, why = cmp.Or(p.Previous, p.Began), "is Retention.Rate too low, or is the pass often interrupted?"
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.interrupted != nil {
		why = w.interrupted.Error()
	}
	if behind := c.now().Sub(done); !done.IsZero() && behind-w.interval() > max(w.Entries, maxLag) {
		errs = append(errs, fmt.Errorf("passes are %v behind: %s", behind.Round(time.Second), why))
	} else if done.IsZero() && w.interrupted != nil {
		errs = append(errs, fmt.Errorf("no pass has ever begun: %s", why))
	}
	return errors.Join(errs...)
}

func (w *Worker) load(ctx context.Context) (log envelope.Log, c clock, p progress, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if log, err = w.Control.Store.Read(ctx, w.Name); err == nil && log.Len > 0 {
		err = json.Unmarshal([]byte(log.State.State), &p)
	}
	if err == nil {
		c, err = w.readClock(ctx)
	}
	return log, c, p, err
}

// renew stores the progress, with a lease that begins at the given time.
func (w *Worker) renew(ctx context.Context, log envelope.Log, at time.Time) (envelope.Log, error) {
	w.mu.Lock()
	p := w.progress
	w.mu.Unlock()
	p.Renewed = at
	return w.save(ctx, log, p)
}

// save fails with a conflict if another process has taken over.
func (w *Worker) save(ctx context.Context, log envelope.Log, p progress) (envelope.Log, error) {
	state, err := json.Marshal(p)
	if err != nil {
		return log, err
	}
	ctx, cancel := context.WithTimeout(ctx, lease)
	defer cancel()
	next := log.Append(fmt.Sprint(log.Len), &envelope.Entry{Time: time.Now().UnixMicro()}, envelope.Head{State: envelope.JSON(state)})
	return w.Control.Store.Commit(ctx, w.Name, log, next)
}

// interval is the time between the starts of two passes. Each costs some calls for a busy key however
// little has expired, so a window of minutes gets fewer.
func (w *Worker) interval() time.Duration {
	return min(max(w.Entries/8, min(w.Entries/3, time.Minute)), 24*time.Hour)
}

// untilDue ignores a time far in the future, so that one wrong clock cannot stop retention.
func (w *Worker) untilDue(now time.Time, p progress) time.Duration {
	switch {
	case !p.Renewed.IsZero():
		return min(w.interval(), lease-now.Sub(p.Renewed).Abs())
	case p.Failed.Keys > 0:
		return min(w.interval(), time.Hour) - now.Sub(p.Began).Abs()
	}
	return w.interval() - now.Sub(p.Began).Abs()
}

// passIfDue starts or resumes a pass under a lease, or returns how long to wait.
func (w *Worker) passIfDue(ctx context.Context) (time.Duration, error) {
	log, c, p, err := w.load(ctx)
	if wait := w.untilDue(c.now(), p); err != nil || wait > 0 {
		return wait, err
	}
	w.idle.Store(false)
	if err := c.check(p); err != nil {
		w.Logger.WarnContext(ctx, "goferry: retention has found a wrong clock", "error", err)
	}
	if p.Renewed.IsZero() {
		p.Began, p.Previous = c.now(), p.Began
	}
	if p.Cutoffs = w.cutoffsAt(c.safe(p)); p.Renewed.IsZero() {
		p.Earliest = p.Cutoffs
	}
	p.Earliest = p.Earliest.earlier(p.Cutoffs)
	w.progress = p
	return 0, w.passUnderLease(ctx, log, c, p)
}

func (w *Worker) passUnderLease(ctx context.Context, log envelope.Log, c clock, p progress) error {
	// A renewal that was cancelled could still be stored, and the release would then be a conflict.
	saving, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(releaseTime, cancel) })()
	log, err := w.renew(saving, log, c.now())
	if err != nil {
		return err
	}
	working, stop := context.WithCancel(ctx)
	defer stop()
	ended := make(chan error, 1)
	go func() { ended <- cmp.Or(w.pass(working, c, p), working.Err()) }()
	for {
		select {
		case <-time.After(lease / 3):
			if log, err = w.renew(saving, log, c.now()); err != nil {
				stop()
				<-ended
				return err
			}
		case err := <-ended:
			if err != nil {
				_, _ = w.renew(saving, log, time.Unix(0, 0)) // If this fails, the lease runs out.
				return err
			}
			if err := w.finish(saving, log); err != nil {
				return err
			}
			// The renewals have left entries.
			all := &progress{Cutoffs: cutoffs{Entries: math.MaxInt64, IDs: math.MaxInt64}}
			return (&visit{Worker: w, Logs: w.Control, key: w.Name, pass: all, secured: true}).run(ctx)
		}
	}
}

// finish stores the end of a pass.
func (w *Worker) finish(ctx context.Context, log envelope.Log) error {
	p := w.progress
	if p.Failing.Keys > 0 {
		w.Logger.WarnContext(ctx, "goferry: retention has skipped keys", "keys", p.Failing.Keys, "first", p.Failing.First)
	} else {
		p.Examined = p.Earliest
	}
	_, err := w.save(ctx, log, progress{Began: p.Began, Previous: p.Previous, Examined: p.Examined, Failed: p.Failing, Horizons: p.Horizons})
	return err
}
