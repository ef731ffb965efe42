package retention

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/base/pace"
	"github.com/goferry/goferry/internal/base/stack"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/schedule"
)

// Namespace has one log for each service with a policy. The log's state is the progress of that service's passes.
const Namespace = "goferry.retention"

const (
	// leaseTime is how long a pass belongs to a process that has stopped renewing its lease.
	leaseTime = 15 * time.Second
	// renewalInterval is how often the process that runs a pass renews its lease.
	renewalInterval = leaseTime / 3
	// releaseTimeout is how long a worker that is stopped may take to store its progress.
	releaseTimeout = 2 * time.Second
)

// Logs gives access to the logs of one namespace: as bytes through Engine, and decoded through Store.
type Logs struct {
	Engine durable.Expirer
	Store  envelope.Store
}

// Worker applies the policy of one service. Set all exported fields before Run.
type Worker struct {
	// Name is the name of the service.
	Name string
	// Entries is the age at which an entry is trimmed, and IDs the age at which its ID is forgotten. If IDs is zero,
	// IDs are kept.
	Entries, IDs time.Duration
	// Pace limits the work per second. Rate is its limit, or zero for its default.
	Pace *pace.Pace
	Rate int
	// Shared is bundled.Traits.SharesExpiry of Data.Engine.
	Shared bool

	// Data has the logs of the service, and Control has the logs of [Namespace].
	Data, Control Logs
	// Clock is the clock of the database, or nil if it has none.
	Clock durable.Clock

	// Secure fails unless the state of key can be read without the entries of log.
	Secure func(ctx context.Context, key string, log envelope.Log) error
	// DropPrevious removes the state that key keeps for the service's previous Version, if an entry has outdated that
	// state. Only entries at offsets lower than the parameter before count.
	DropPrevious func(ctx context.Context, key string, before int64) error
	// Remove removes the log of key if the key is finished, and has not changed since log was read. It is nil if all
	// keys stay.
	Remove func(ctx context.Context, key string, log envelope.Log) error
	// Senders returns the services that may deliver to this one. It is called only if Remove is set.
	Senders func(ctx context.Context) ([]string, error)
	// Version is the service's Version, whose code Remove uses to judge whether a state is finished. Secure commits
	// an entry if a state has another.
	Version int

	// Open returns the logs of a namespace of the database.
	Open func(namespace string) envelope.Store
	// AnyLog returns an arbitrary log of a namespace, with its checkpoints.
	AnyLog func(ctx context.Context, namespace string) (envelope.Log, error)

	// Hurry is for tests and benchmarks. Unless it is zero, skewMargin and measurementInterval are divided by it, so that
	// IDs are forgotten sooner. A slow delivery may then be applied twice.
	Hurry int
	// Retry is the schedule for the failed store calls of a pass.
	Retry  schedule.Schedule
	Logger *slog.Logger

	idle       atomic.Bool // Run is waiting for the next pass.
	quietUntil time.Time   // when warnIfBehind may log again; only Run uses it

	mu       sync.Mutex
	progress progress // guarded by mu during a pass; what the next renewal of the lease stores
	lastErr  error    // guarded by mu; why the last attempt at a pass was interrupted, or nil
}

// Run works until ctx ends. If that interrupts a pass, it stores the progress and releases the lease.
func (w *Worker) Run(ctx context.Context) {
	var wait time.Duration
	for schedule.Sleep(ctx, wait) == nil {
		var err error
		wait, err = w.passIfDue(ctx)
		if err != nil {
			wait = min(w.interval(), time.Minute)
		}

		// Being stopped is no failure. Nor is a conflict, which means that another process has the lease.
		if ctx.Err() != nil || failure.IsConflict(err) {
			err = nil
		}
		if err != nil {
			w.Logger.WarnContext(ctx, "goferry: retention is interrupted", "error", err, stack.Attr(err))
		}

		w.mu.Lock()
		w.lastErr = err
		w.mu.Unlock()
		w.idle.Store(true)
	}
}

// Busy reports whether Run is in a pass, or has yet to find out whether one is due.
func (w *Worker) Busy() bool { return !w.idle.Load() }

// Health returns an error if a clock is wrong, if the last pass of any process has skipped keys, or if no pass has
// ended in time, whatever the cause.
func (w *Worker) Health(ctx context.Context, maxLag time.Duration) error {
	_, c, p, err := w.load(ctx)
	if err != nil {
		return err
	}

	errs := []error{c.check(p)}
	if p.Failed.Keys > 0 {
		errs = append(errs, fmt.Errorf("the last pass has skipped %d keys, such as %s", p.Failed.Keys, p.Failed.First))
	}
	errs = append(errs, w.checkLag(c, p, maxLag))
	return errors.Join(errs...)
}

// rate returns the limit of w.Pace.
func (w *Worker) rate() int { return cmp.Or(w.Rate, pace.DefaultRate) }

// interval returns the time between the starts of two passes. That is an eighth of w.Entries, and at most a day.
//
// Very frequent passes would be wasteful, because each costs some store calls for a busy key however little has
// expired. So an interval under a minute is raised to a minute, or to a third of w.Entries if that is less.
func (w *Worker) interval() time.Duration {
	shortest := min(w.Entries/3, time.Minute)
	return min(max(w.Entries/8, shortest), 24*time.Hour)
}

// untilDue returns how long to wait before a pass may begin or be resumed. A stored time in the future counts as if
// it were as far in the past, so that one wrong clock cannot stop retention.
func (w *Worker) untilDue(now time.Time, p progress) time.Duration {
	switch {
	case p.unfinished():
		return min(w.interval(), leaseTime-now.Sub(p.Renewed).Abs())
	case p.Failed.Keys > 0:
		// Skipped keys are retried within an hour.
		return min(w.interval(), time.Hour) - now.Sub(p.Began).Abs()
	}
	return w.interval() - now.Sub(p.Began).Abs()
}

// passIfDue begins or resumes a pass and runs it, or returns how long to wait until one is due.
func (w *Worker) passIfDue(ctx context.Context) (time.Duration, error) {
	log, c, p, err := w.load(ctx)
	if err != nil {
		return 0, err
	}
	if wait := w.untilDue(c.now(), p); wait > 0 {
		return wait, nil
	}

	w.idle.Store(false)
	if err := c.check(p); err != nil {
		w.Logger.WarnContext(ctx, "goferry: retention has found a wrong clock", "error", err)
	}

	isNew := !p.unfinished()
	if isNew {
		p.Previous = p.Began
		p.Began = c.now()
	}
	p.Cutoffs = w.cutoffsAt(c.safeNow(p))
	if isNew {
		p.Earliest = p.Cutoffs
	}
	p.Earliest = p.Earliest.earlier(p.Cutoffs)
	p.Interval = w.interval()
	w.progress = p

	return 0, w.passUnderLease(ctx, log, c, p)
}

// passUnderLease takes the lease, and renews it while the pass runs. log is the control log that p was read from. If
// the pass fails or ctx ends, it releases the lease, so that any process can resume the pass at once.
func (w *Worker) passUnderLease(ctx context.Context, log envelope.Log, c clock, p progress) error {
	// Writes of the progress may go on for releaseTimeout after ctx ends. If a renewal of the lease were cancelled, the
	// store might still apply it. The worker would not learn the new fence, and its write to release the lease would fail
	// with a conflict.
	saveCtx, cancelSaves := context.WithCancel(context.WithoutCancel(ctx))
	defer cancelSaves()
	stopWatching := context.AfterFunc(ctx, func() { time.AfterFunc(releaseTimeout, cancelSaves) })
	defer stopWatching()

	log, err := w.renewLease(saveCtx, log, c.now())
	if err != nil {
		return err
	}

	passCtx, stopPass := context.WithCancel(ctx)
	defer stopPass()
	passEnded := make(chan error, 1)
	go func() {
		err := w.runPass(passCtx, c, p)
		passEnded <- cmp.Or(err, passCtx.Err()) // Visits may have been interrupted even if the listing was complete.
	}()

	for {
		select {
		case <-time.After(renewalInterval):
			log, err = w.renewLease(saveCtx, log, c.now())
			if err != nil {
				stopPass()
				<-passEnded
				return err
			}
			w.warnIfBehind(ctx, c)

		case err := <-passEnded:
			if err != nil {
				// A renewal dated long ago releases the lease. If it fails, the lease runs out by itself.
				_, _ = w.renewLease(saveCtx, log, time.Unix(0, 0))
				return err
			}
			if err := w.finishPass(saveCtx, log); err != nil {
				return err
			}
			return w.trimControlLog(ctx)
		}
	}
}

// finishPass stores the end of a pass. It keeps only the parts of the progress that later passes and Health need.
func (w *Worker) finishPass(ctx context.Context, log envelope.Log) error {
	p := w.progress
	if p.Failing.Keys > 0 {
		w.Logger.WarnContext(ctx, "goferry: retention has skipped keys", "keys", p.Failing.Keys, "first", p.Failing.First,
			stack.AttrOfPlace(p.Failing.firstPanicAt))
	} else {
		p.Examined = p.Earliest
	}

	ended := progress{
		Began: p.Began, Previous: p.Previous, Interval: p.Interval,
		Examined: p.Examined, Failed: p.Failing, Horizons: p.Horizons,
	}
	_, err := w.save(ctx, log, ended)
	return err
}

// trimControlLog removes the entries and IDs that the renewals of the lease have left in the control log.
func (w *Worker) trimControlLog(ctx context.Context) error {
	allExpired := &progress{Cutoffs: cutoffs{Entries: math.MaxInt64, IDs: math.MaxInt64}}
	v := &visit{worker: w, logs: w.Control, key: w.Name, pass: allExpired, stateSecured: true}
	return v.run(ctx)
}
