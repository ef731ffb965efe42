package projected

import (
	"context"
	"fmt"
	"iter"
	"slices"
)

// This file lets a sweeper register the views whose keys it lists. A store lists no key of a view that it does not know, and
// reports no lag for it. See DESIGN.md#registration-and-backfill.

// viewLister is the part of a backends.LogStore that a listing needs.
type viewLister[K comparable] interface {
	Register(ctx context.Context, view string) error
	Behind(ctx context.Context, view string) iter.Seq2[K, error]
}

// registerAndList yields the pending keys of view. In a sweeper's listing, it registers the view first. If that fails it
// still yields the keys, because another process may have registered the view, and then the error.
func registerAndList[K comparable](store viewLister[K], ctx context.Context, view string) iter.Seq2[K, error] {
	w := sweepValuesOf(ctx).wiring
	if w == nil || !w.mustRegister(view) {
		return store.Behind(ctx, view)
	}

	return func(yield func(K, error) bool) {
		registerErr := store.Register(ctx, view)
		if registerErr == nil {
			w.noteRegistered(view)
		}

		for key, err := range store.Behind(ctx, view) {
			if !yield(key, err) {
				return
			}
		}

		if registerErr != nil {
			var none K
			yield(none, fmt.Errorf("projected: register the view %q: %w", view, registerErr))
		}
	}
}

// mustRegister reports whether the sweeper has yet to register view. Doing so in every listing would cost a write, and
// bring a dropped view back.
func (w *wiring) mustRegister(view string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()

	return !w.skipsRegistration && !slices.Contains(w.registered, view)
}

func (w *wiring) noteRegistered(view string) {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.registered = append(w.registered, view)
}
