package durable

import (
	"context"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/base/callctx"
)

// moveOrRepair runs a transactional view in a transaction of engine.
//
// Normally that transaction also updates the view's checkpoint by compare-and-swap. On a busy key the swap may never
// succeed. So package audit, when it restores lost rows, can ask through ctx for the checkpoint to be locked instead.
// The request is honoured if the engine is a [ViewRepairer], and if the parameter move changes neither the checkpoint's
// offset nor the list of entries that the view has skipped.
func moveOrRepair(
	ctx context.Context, engine TxEngine, keyText string, read backends.Mark, move backends.Move, view backends.TxView,
) (backends.Mark, error) {
	repairer, canRepair := As[ViewRepairer](engine)
	checkStillMissing := callctx.RepairOf(ctx, read.View)
	wantsRepair := checkStillMissing != nil
	changesProgress := move.Shown != read.Shown || len(move.Left)+len(move.Done) > 0
	if !canRepair || !wantsRepair || changesProgress {
		return engine.MoveMarkWith(ctx, keyText, read, move, view)
	}

	checked := view
	checked.Write = func(ctx context.Context, args backends.TxArgs) error {
		// No fence is compared here, so only this check keeps two repairs from writing a row twice.
		if err := checkStillMissing(ctx); err != nil {
			return err
		}
		return view.Write(ctx, args)
	}
	return read, repairer.RepairView(ctx, keyText, checked)
}
