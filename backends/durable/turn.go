package durable

import (
	"context"
	"time"

	"github.com/goferry/goferry/internal/pipeline/callctx"
)

// readInTurn reads a key through read, which keeps its own result and reports whether the key is contended.
//
// If the read belongs to a fold that competes with other processes, readInTurn first waits for the fold's turn in
// the queue of the engine, so that no process starves (ADR 0069). It may call read twice, and the last result counts.
// The fold ends the turn through its [callctx.Writer].
func readInTurn(ctx context.Context, engine any, keyText string, read func() (contended bool)) {
	turnEngine, hasTurns := As[TurnEngine](engine)
	writer := callctx.WriterOf(ctx) // Nil unless a fold is reading.
	if !hasTurns || writer == nil {
		read()
		return
	}

	// After a conflict the key is known to be contended. Otherwise a first read finds out.
	if !writer.Conflicted() {
		contended := read()
		if !contended {
			return
		}
	}

	writer.Take(func(wait, hold time.Duration) (release func()) {
		return turnEngine.TakeTurn(ctx, keyText, wait, hold)
	})
	read() // The writers ahead in the queue may have committed during the wait.
}
