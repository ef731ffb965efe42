package durable

import (
	"context"
	"time"

	"github.com/goferry/goferry/internal/pipeline/callctx"
)

// readInTurn calls read, which reports whether key is contended. For a fold on such a key, the last
// call happens in its turn.
func readInTurn(ctx context.Context, engine any, key string, read func() (contended bool)) {
	turns, ok := As[TurnEngine](engine)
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
