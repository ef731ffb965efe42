package durable

import (
	"context"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/pipeline/callctx"
)

// moveOrRepair is MoveMarkWith, unless the move changes nothing and ctx asks for a repair.
func moveOrRepair(
	ctx context.Context, engine TxEngine, key string, read backends.Mark, move backends.Move, write func(ctx context.Context, tx any) error,
) (backends.Mark, error) {
	locking, ok := As[ViewRepairer](engine)
	check := callctx.RepairOf(ctx, read.View)
	if !ok || check == nil || move.Shown != read.Shown || len(move.Left)+len(move.Done) > 0 {
		return engine.MoveMarkWith(ctx, key, read, move, write)
	}
	return read, locking.RepairView(ctx, key, read.View, func(ctx context.Context, tx any) error {
		if err := check(ctx); err != nil {
			return err
		}
		return write(ctx, tx)
	})
}
