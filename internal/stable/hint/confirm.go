package hint

import "context"

// ReadConfirmer is an engine whose reads can see a write that was never acknowledged, and that a failover would lose.
type ReadConfirmer interface {
	// ConfirmReads returns once all that earlier reads of records have seen is as durable as an acknowledged write.
	ConfirmReads(ctx context.Context) error
}
