package logs

import (
	"context"
	"errors"
	"fmt"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/sim/internal/explore"
)

// Kept checks law SafeTrimming: what a view lacks is not trimmed.
const Kept explore.Law = "kept until shown"

// trim trims the log as far as its views allow.
func (p *process) trim(ctx context.Context) error {
	_, err := ask(p, ctx, "trim", true, func() (int64, error) {
		first, err := p.h.store.Trim(always, key, p.h.log.Len)
		if errors.Is(err, backends.ErrHeldUp) {
			err = nil
		}
		return first, err
	})
	return err
}

// trimmed returns the entries that were trimmed. Each view must have them.
func (h *history) trimmed() (entries string) {
	first := h.log.First
	for _, m := range h.log.Marks {
		if left, _ := h.store.Left(always, key, m.View); m.Shown < first || len(left) > 0 && left[0].Pos < first {
			h.broke(Kept, "the log begins at %d, and the view %q is at %d and has left out %v", first, m.View, m.Shown, left)
		}
	}
	if first > 0 {
		h.marked += fmt.Sprintf(" from %d", first)
		h.seen["trimmed"]++
	}
	return h.log.State[:first]
}
