package hint

import (
	"context"
	"errors"
	"fmt"
)

// CatchUpFactor is how many times its backends.TxArgs.Timeout a view may run when it catches up, outside a commit.
const CatchUpFactor = 5

// ViewTooSlow returns the error of a transactional view that its time limit has ended with cause.
func ViewTooSlow(cause error) error {
	return fmt.Errorf("the view has exceeded its time (see Config.ViewTimeout): %w", cause)
}

// ExplainViewTimeout returns err, the result of a view that ran under limited, a child of ctx. If only the deadline of
// limited has passed, the error says so.
func ExplainViewTimeout(ctx, limited context.Context, err error) error {
	if errors.Is(err, context.DeadlineExceeded) && limited.Err() != nil && ctx.Err() == nil {
		return ViewTooSlow(err)
	}
	return err
}
