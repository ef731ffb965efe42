package hint

import (
	"context"

	"github.com/goferry/goferry/internal/base/callctx"
)

// SplitCause returns the error for which a ferry has split a batch, if ctx belongs to the call for one of its parts.
// Otherwise it returns nil. The error may be that of any store which the batch function uses.
func SplitCause(ctx context.Context) error {
	if callProgress, ok := callctx.CallProgressOf(ctx); ok {
		return callProgress.Submitted().SplitCause
	}
	return nil
}
