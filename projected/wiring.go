package projected

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
)

// wiring detects a sweeper that lists the pending keys of a view that its pipeline does not
// project. Functions cannot be compared, so the PendingKeys of a view reports its name here.
type wiring struct {
	mu     sync.Mutex
	listed []string // guarded by mu
	err    error    // guarded by mu; never reset, because only a new program can fix it

	noStalls atomic.Bool // as in position
}

// noteListing tells the sweeper of ctx, if any, that it lists the keys of view.
func noteListing(ctx context.Context, view string) {
	w := sweepingOf(ctx).wiring
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if !slices.Contains(w.listed, view) {
		w.listed = append(w.listed, view)
	}
}

// views returns the names of the listed views. The caller must not modify them.
func (w *wiring) views() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.listed
}

// check is given a log for which the pipeline has nothing to do. No listed view may be behind on it.
func (w *wiring) check(log checkpointed) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, view := range w.listed {
		if mark, _ := log.Mark(view); mark.Behind {
			w.err = fmt.Errorf("projected: NewSweeper was given the PendingKeys of the view %q, which its pipeline does not project", view)
			return w.err
		}
	}
	return nil
}

func (w *wiring) mistake() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.err
}
