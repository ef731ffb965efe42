package outbox

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/projected"
)

// This file has the life of an [Outbox]: its sweeper, its probe and its end.

// Live is for a liveness probe: an error means that the process should be restarted. It fails if a batch or the
// sweeper has ignored its deadline for a minute. After Close, it returns [ferry.ErrClosed]. It makes no request, so
// a store that is down or slow does not fail it.
func (o *Outbox[S, I, Row]) Live() error {
	return errors.Join(o.lanes.Live(), o.sweeper.live())
}

// Close finishes the inputs that are queued or in a batch, and refuses new inputs with [ferry.ErrClosed]. Then it
// stops the sweeper, and whatever [Options].Instrument has started. Rows that still wait are left to the sweeper of
// another process, or of this program after a restart. If an input fails during Close, the error goes to its
// Submit, and not to Close.
//
// If ctx ends first, Close cancels the remaining batches, and returns the error of ctx. What was committed is safe.
// Close waits up to Lanes.CancelGrace, a second by default, for the cancelled batches to return, and then up to
// another CancelGrace for the sweeper. Only a function that ignores its context can outlive Close.
//
// Close may be called again. It does not close the store, so State, Lookup and Await keep working.
func (o *Outbox[S, I, Row]) Close(ctx context.Context) error {
	return o.close(ctx)
}

// running holds the parts of an [Outbox] that need no types.
type running struct {
	lanes        *boxedLanes
	sweeper      runningSweeper
	uninstrument func() error
	onDrop       runtime.Cleanup
}

func (r *running) close(ctx context.Context) error {
	lanesErr := r.lanes.Close(ctx)
	if errors.Is(lanesErr, ferry.ErrReentrant) {
		return lanesErr // The lanes are still open, and need their sweeper.
	}

	r.onDrop.Stop()
	sweeperErr := r.sweeper.stop(ctx)
	return errors.Join(lanesErr, sweeperErr, r.uninstrument())
}

// runningSweeper owns the goroutine of the sweeper of an [Outbox].
type runningSweeper struct {
	probe    func() error
	cancel   context.CancelFunc
	stopping <-chan struct{}
	stopped  <-chan struct{}
	grace    time.Duration // Negative means unlimited.
}

func startSweeper(sweeper *projected.Sweeper[string, string], grace time.Duration) runningSweeper {
	ctx, cancel := context.WithCancel(context.Background())
	stopped := make(chan struct{})

	go func() {
		defer close(stopped)
		_ = sweeper.Run(ctx) // It returns only the error of ctx.
	}()
	return runningSweeper{probe: sweeper.Live, cancel: cancel, stopping: ctx.Done(), stopped: stopped, grace: grace}
}

func (s runningSweeper) live() error {
	select {
	case <-s.stopping:
		return ferry.ErrClosed
	default:
	}

	err := s.probe()
	if errors.Is(err, projected.ErrNotSweeping) {
		return nil // Its goroutine has yet to start.
	}
	return err
}

// stop cancels the sweeper and waits for it. The grace lets it finish even if ctx has ended before, as after a signal.
func (s runningSweeper) stop(ctx context.Context) error {
	s.cancel()

	select {
	case <-s.stopped:
		return nil
	case <-ctx.Done():
	}

	var graceOver <-chan time.Time
	if s.grace >= 0 {
		graceOver = time.After(s.grace)
	}

	select {
	case <-s.stopped:
		return nil
	case <-graceOver:
		return fmt.Errorf("outbox: a request of the sweeper has not returned: %w", ctx.Err())
	}
}

// manyDropped is the number of dropped outboxes at which a process warns. One that only sweeps may drop a few on purpose.
const manyDropped = 20

// dropped counts the outboxes that were garbage collected without Close. Their sweepers keep running.
var dropped atomic.Int64

// countDropped is the cleanup of an open [Outbox].
func countDropped(log *slog.Logger) {
	if dropped.Add(1) == manyDropped {
		log.Warn("outbox: many outboxes were dropped without Close, and each keeps polling its store; open one and share it")
	}
}
