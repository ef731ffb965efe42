package callctx

import (
	"context"
	"sync"
	"time"
)

const (
	// turnLimit bounds the wait for a turn, and its length.
	turnLimit = time.Second
	// turnGrace is how long a turn outlasts a conflict. The rival that was already writing when the turn
	// began must find it taken, but should not wait through a long backoff.
	turnGrace = 100 * time.Millisecond
)

// Writer is the context of the reads of one fold. It connects the fold, which knows when a
// read-modify-write begins and ends, with a store that can queue the writers of a key. It holds at
// most one turn. If End is not called, a timer releases that turnLimit after the last Take, so a fold
// that hangs does not block the key. A turn only avoids conflicts: the fence decides every commit.
type Writer struct {
	context.Context

	mu         sync.Mutex
	conflicted bool        // guarded by mu
	release    func()      // guarded by mu; may be called repeatedly
	expiry     *time.Timer // guarded by mu; calls release, and is nil without a turn
}

type writerKey struct{}

// WriterOf returns the Writer that ctx derives from, or nil if ctx is not that of a fold's read.
func WriterOf(ctx context.Context) *Writer {
	w, _ := ctx.Value(writerKey{}).(*Writer)
	return w
}

// Value implements [context.Context].
func (w *Writer) Value(k any) any {
	if k == (writerKey{}) {
		return w
	}
	return w.Context.Value(k)
}

// Conflicted reports whether the last attempt ended in a conflict.
func (w *Writer) Conflicted() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.conflicted
}

// Take extends the current turn, or gets one from take, which returns nil if there is none.
func (w *Writer) Take(take func(wait, hold time.Duration) (release func())) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.expiry != nil && w.expiry.Stop() {
		w.expiry.Reset(turnLimit)
		return
	}
	wait := turnLimit
	if deadline, ok := w.Deadline(); ok {
		wait = min(wait, time.Until(deadline)/4)
	}
	if release := take(wait, turnLimit); release != nil {
		w.release = sync.OnceFunc(release)
		w.expiry = time.AfterFunc(turnLimit, w.release)
	}
}

// End ends an attempt and its turn. After a conflict the turn is kept briefly for the retry.
func (w *Writer) End(conflict bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.conflicted = conflict
	if w.expiry == nil {
		return
	}
	if w.expiry.Stop() && conflict {
		w.expiry.Reset(turnGrace)
		return
	}
	w.release()
	w.expiry = nil
}
