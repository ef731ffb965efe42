package outbox

import (
	"log/slog"
	"sync/atomic"
)

// manyDropped is the number of dropped outboxes at which a process warns. One that only sweeps may drop a few on purpose.
const manyDropped = 20

// dropped counts the outboxes that were garbage collected without Close. Their sweepers keep running.
var dropped atomic.Int64

// countDropped is the cleanup of an open [Outbox].
func countDropped(struct{}) {
	if dropped.Add(1) == manyDropped {
		slog.Warn("outbox: many outboxes were dropped without Close, and each keeps polling its store; open one and share it")
	}
}
