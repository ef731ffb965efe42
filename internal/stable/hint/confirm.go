package hint

import (
	"context"

	"github.com/goferry/goferry/internal/pipeline/callctx"
)

// ConfirmLater is for an engine whose read with ctx may have seen a write that was never acknowledged, and that a failover
// would lose. confirm must wait until all that the read has seen is as durable as an acknowledged write, or fail with a
// *backends.Error. It is called, possibly more than once, if a pipeline relies on the read without a write of its own.
//
// ConfirmLater returns false, and confirm is never called, if the read is not one of a pipeline.
func ConfirmLater(ctx context.Context, confirm func(context.Context) error) bool {
	return callctx.ConfirmLater(ctx, confirm)
}
