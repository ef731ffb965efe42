package outbox

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/projected"
)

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
