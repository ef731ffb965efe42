package durable

import (
	"context"
	"time"

	"github.com/goferry/goferry/internal/callctx"
)

// TurnEngine is an [Engine] or [LogEngine] that can queue the processes that write one key, so that
// none of them starves. A fold joins the queue after a conflict, or if its read is Contended. Turns
// only avoid conflicts: safety rests on the fences.
type TurnEngine interface {
	// TakeTurn waits for the earlier turns of key, for about wait at most, and returns a function
	// that ends this one. It returns nil if it cannot provide a turn. A turn that lasts much longer
	// than hold belongs to a frozen or dead process, and must expire.
	TakeTurn(ctx context.Context, key string, wait, hold time.Duration) (release func())
}

// readInTurn calls read, which reports whether key is contended. For a fold on such a key, the last
// call happens in its turn.
func readInTurn(ctx context.Context, engine any, key string, read func() (contended bool)) {
	turns, ok := engine.(TurnEngine)
	writer := callctx.WriterOf(ctx)
	if !ok || writer == nil {
		read()
		return
	}
	take := func(wait, hold time.Duration) func() { return turns.TakeTurn(ctx, key, wait, hold) }
	if writer.Conflicted() || read() {
		writer.Take(take)
		read()
	}
}
