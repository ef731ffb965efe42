package durable

import (
	"context"
	"time"

	"github.com/goferry/goferry/internal/base/callctx"
)

// readInTurn reads a key by calling the function read. That function saves its result in its caller's variables, and
// reports whether the key is contended, which means that processes are taking turns to write it.
//
// If a fold (a read-modify-write of package fold) is reading a contended key, readInTurn waits for the fold's turn in
// the engine's queue of writers, so that no process starves (backends/DESIGN.md#writers-take-turns). It may therefore
// call the function twice, before and after the wait, and the last result counts. The fold ends the turn through its
// [callctx.Writer].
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
