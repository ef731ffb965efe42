package projected

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
)

// wiring records which log views a sweeper lists the pending keys of, and detects a listed view that the
// sweeper's pipeline does not project. Functions cannot be compared, so the PendingKeys function of a view
// reports its name here.
type wiring struct {
	mu     sync.Mutex
	listed []string // guarded by mu; the names of the views
	err    error    // guarded by mu; the mismatch, which is never reset because only a new program can fix it

	// stallsIgnored is set once the store has ignored Move.Stall. Such a store would mistake an update that
	// only records a stall for progress.
	stallsIgnored atomic.Bool
}

// noteListing tells the sweeper of ctx, if there is one, that it lists the keys of view.
func noteListing(ctx context.Context, view string) {
	w := sweepValuesOf(ctx).wiring
	if w == nil {
		return
	}

	w.mu.Lock()
	defer w.mu.Unlock()

	if !slices.Contains(w.listed, view) {
		w.listed = append(w.listed, view)
	}
}

// listedViews returns the names of the listed views. The caller must not modify them.
func (w *wiring) listedViews() []string {
	w.mu.Lock()
	defer w.mu.Unlock()

	return w.listed
}

// check takes a log for which the pipeline has nothing to do. If a listed view is behind on it, the pipeline
// does not project that view, and check records and returns an error.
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

// mismatch returns the error that check has recorded, or nil.
func (w *wiring) mismatch() error {
	w.mu.Lock()
	defer w.mu.Unlock()

	return w.err
}
