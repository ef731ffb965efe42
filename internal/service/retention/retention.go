// Package retention trims old entries of a service and forgets their IDs, in the background. See
// docs/retention.md and docs/adr/0097.
package retention

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/pipeline/fair"
	"github.com/goferry/goferry/internal/pipeline/pace"
	"github.com/goferry/goferry/schedule"
)

// Namespace has one log for each service with a policy. Its state is a progress.
const Namespace = "goferry.retention"

// lease is how long a pass belongs to a process that has stopped renewing it.
const lease = 15 * time.Second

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
	// Data has the logs of the service, and Control those of [Namespace].
	Data, Control Logs
	// Secure fails unless the state of key can be read without the entries of log.
	Secure func(ctx context.Context, key string, log envelope.Log) error
	// DropPrevious removes the state of the previous version if an entry below before has outdated it.
	DropPrevious func(ctx context.Context, key string, before int64) error
	Retry        schedule.Schedule
	Logger       *slog.Logger

	mu       sync.Mutex
	progress progress // guarded by mu during a pass
}

// progress is what the processes of a service share.
type progress struct {
	Began   time.Time `json:"began"`           // of the latest pass
	Renewed time.Time `json:"renewed"`         // zero once that has ended
	Cursor  string    `json:"cursor"`          // of its listing
	Failing failures  `json:"failing"`         // in that pass
	Failed  failures  `json:"failed,omitzero"` // in the last that has ended
	Horizon horizon   `json:"horizon"`
}

type failures struct {
	Keys  int    `json:"keys"`
	First string `json:"first"`
}

// Run works until ctx ends.
func (w *Worker) Run(ctx context.Context) {
	for wait := time.Duration(0); schedule.Sleep(ctx, wait) == nil; {
		var err error
		if wait, err = w.passIfDue(ctx); err != nil {
			wait = min(w.interval(), time.Minute)
		}
		if err != nil && ctx.Err() == nil && !failure.IsConflict(err) { // Otherwise another process has the lease.
			w.Logger.WarnContext(ctx, "goferry: retention is interrupted", "error", err)
		}
	}
}

// Health reports the failures of the last pass of any process, and a pass that takes too long.
func (w *Worker) Health(ctx context.Context, maxLag time.Duration) error {
	_, p, err := w.load(ctx)
	if running := time.Since(p.Began); err == nil && !p.Renewed.IsZero() && running > max(w.Entries, maxLag) {
		return fmt.Errorf("a pass has been running for %v: is Retention.Rate too low?", running.Round(time.Second))
	} else if err == nil && p.Failed.Keys > 0 {
		return fmt.Errorf("the last pass has skipped %d keys, such as %s", p.Failed.Keys, p.Failed.First)
	}
	return err
}

func (w *Worker) load(ctx context.Context) (log envelope.Log, p progress, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if log, err = w.Control.Store.Read(ctx, w.Name); err == nil && log.Len > 0 {
		err = json.Unmarshal([]byte(log.State.State), &p)
	}
	return log, p, err
}

// renew extends the lease, and stores the progress.
func (w *Worker) renew(ctx context.Context, log envelope.Log) (envelope.Log, error) {
	w.mu.Lock()
	p := w.progress
	w.mu.Unlock()
	p.Renewed = time.Now()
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

// interval is the time between the starts of two passes. Each costs some calls per key however little
// has expired, so a window of minutes gets fewer.
func (w *Worker) interval() time.Duration {
	return min(max(w.Entries/8, min(w.Entries/3, time.Minute)), 24*time.Hour)
}

// untilDue ignores a time far in the future, so that one wrong clock cannot stop retention.
func (w *Worker) untilDue(p progress) time.Duration {
	switch {
	case !p.Renewed.IsZero():
		return min(w.interval(), lease-time.Since(p.Renewed).Abs())
	case p.Failed.Keys > 0:
		return min(w.interval(), time.Hour) - time.Since(p.Began).Abs()
	}
	return w.interval() - time.Since(p.Began).Abs()
}

// passIfDue starts or resumes a pass under a lease, or returns how long to wait.
func (w *Worker) passIfDue(ctx context.Context) (time.Duration, error) {
	log, p, err := w.load(ctx)
	if wait := w.untilDue(p); err != nil || wait > 0 {
		return wait, err
	}
	if p.Renewed.IsZero() {
		p.Began = time.Now()
	}
	w.progress = p
	if log, err = w.renew(ctx, log); err != nil {
		return 0, err
	}
	working, stop := context.WithCancel(ctx)
	defer stop()
	ended := make(chan error, 1)
	go func() { ended <- cmp.Or(w.pass(working), working.Err()) }()
	for {
		select {
		case <-time.After(lease / 3):
			if log, err = w.renew(ctx, log); err != nil {
				stop()
				<-ended
				return 0, err
			}
		case err := <-ended:
			if err != nil {
				return 0, err
			}
			return 0, w.finish(ctx, log)
		}
	}
}

// pass visits the keys from the cursor on. Those that hang soon stop counting against the others.
func (w *Worker) pass(ctx context.Context) error {
	horizon := w.advanceHorizon(ctx, w.progress.Horizon)
	slots := fair.NewPool(4, 64, time.Second)
	var visits sync.WaitGroup
	defer visits.Wait()
	for cursor, next := w.progress.Cursor, ""; ; cursor = next {
		keys, err := call(ctx, w, func(ctx context.Context) (keys []string, err error) {
			keys, next, err = w.Data.Engine.ListLogs(ctx, cursor)
			return keys, err
		})
		w.mu.Lock()
		w.progress.Cursor, w.progress.Horizon = cursor, horizon
		w.mu.Unlock()
		for _, key := range keys {
			slot, err := slots.Acquire(ctx)
			if err != nil {
				return err
			}
			visits.Go(func() {
				err := w.newVisit(key, horizon.Safe).run(ctx)
				slots.Release(slot, err == nil)
				w.note(key, err)
			})
		}
		if err != nil || next == "" {
			return err
		}
	}
}

func (w *Worker) note(key string, err error) {
	if err != nil {
		w.mu.Lock()
		defer w.mu.Unlock()
		f := &w.progress.Failing
		f.Keys, f.First = f.Keys+1, cmp.Or(f.First, fmt.Sprintf("%s: %.500v", failure.Quote(key), err))
	}
}

// finish ends a pass, and removes the entries that its renewals have left.
func (w *Worker) finish(ctx context.Context, log envelope.Log) error {
	p := w.progress
	if p.Failing.Keys > 0 {
		w.Logger.WarnContext(ctx, "goferry: retention has skipped keys", "keys", p.Failing.Keys, "first", p.Failing.First)
	}
	if _, err := w.save(ctx, log, progress{Began: p.Began, Failed: p.Failing, Horizon: p.Horizon}); err != nil {
		return err
	}
	now := time.Now().UnixMicro()
	return (&visit{Worker: w, Logs: w.Control, key: w.Name, entries: now, ids: now, secured: true}).run(ctx)
}
