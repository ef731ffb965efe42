package projected

import (
	"context"
	"errors"
	"slices"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/pipeline/undecoded"
)

// mover is the part of a log store that writes checkpoints.
type mover[K comparable] interface {
	Move(ctx context.Context, key K, read backends.Mark, move backends.Move) (backends.Mark, error)
}

// stallUndecoded records a stall for the views that a sweeper lists, if its read failed because of the
// state. It keeps an existing cause, which may come from a build that can decode the state. If the
// write fails, the next visit repeats it.
func (b *bound[R, E, K, I, ID, S, O]) stallUndecoded(ctx context.Context, key K, wired *wiring, readErr error) {
	log, isState := errors.AsType[*undecoded.StateError](readErr)
	store, canMove := any(b.env).(mover[K])
	if !isState || !canMove {
		return
	}
	for _, mark := range log.Marks {
		if mark.Shown == log.Len || mark.Stall != "" || !slices.Contains(wired.views(), mark.View) || wired.noStalls.Load() {
			continue
		}
		moved, err := store.Move(ctx, key, mark, backends.Move{Shown: mark.Shown, Stall: undecoded.Stall, Age: backends.KeepAge})
		if err == nil && moved.Stall == "" {
			wired.noStalls.Store(true)
		}
	}
}
