package projected

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
)

// wiring detects a sweeper that lists the pending keys of a log view which its pipeline does not project. The sweeper
// gets only a listing function, and functions cannot be compared. So the PendingKeys function of each view records
// the view's name here when it runs: see noteListing.
type wiring struct {
	mu     sync.Mutex
	listed []string // guarded by mu; the names of the views
	err    error    // guarded by mu; the mismatch, which is never reset because only a new program can fix it

	skipsRegistration bool     // It is set before the first listing: see fair.Options.
	registered        []string // guarded by mu; the views that the sweeper has registered

	// stallsIgnored is set once the store turns out not to save Move.Stall, the reason why a view cannot advance.
	// stallIfUndecodable then stops writing that reason. Its write leaves the checkpoint at the same offset, but such
	// a store would count it as progress of the view.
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

// check must be given a log for which the pipeline has nothing to do. If a view whose keys the sweeper lists is
// nevertheless behind on that log, the pipeline does not project that view. check then records and returns an error.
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
