package callctx

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// turnLimit is the longest that a writer waits for a turn, and the longest that one attempt holds it.
	turnLimit = time.Second
	// turnGrace is how long a turn is kept after a conflict. The winner of that conflict was already writing
	// when the turn began. It must find the turn taken at its next read, but should not wait through a long backoff.
	turnGrace = 100 * time.Millisecond
)

// Writer is the context of the reads of one fold. It connects the fold, which knows when a
// read-modify-write begins and ends, with a store that can queue the writers of a key. A turn is the
// first position in that queue. It only avoids conflicts: the fence decides every commit.
//
// A Writer holds at most one turn. If End is not called within turnLimit after the last Take, a timer
// releases the turn, so a fold that hangs does not block the key.
type Writer struct {
	context.Context

	// Doubts collects those of the reads. It is a field so that a fold needs only one context.
	Doubts Doubts

	bookmark      atomic.Pointer[Bookmark] // nil unless one is on offer
	firstBookmark Bookmark
	offered       atomic.Bool // firstBookmark has been used.

	mu         sync.Mutex
	conflicted bool        // guarded by mu
	release    func()      // guarded by mu; may be called repeatedly
	expiry     *time.Timer // guarded by mu; calls release, and is nil without a turn
	place      Place       // guarded by mu; nil unless the attempt is in a round: see Join
	joined     time.Time   // guarded by mu; when place was set
	tooSlow    bool        // guarded by mu; the last attempt in a round has taken longer than turnLimit
}

type writerKey struct{}

// WriterOf returns the Writer that ctx derives from, or nil if ctx is not that of a fold's read.
func WriterOf(ctx context.Context) *Writer {
	w, _ := ctx.Value(writerKey{}).(*Writer)
	return w
}

// WithoutWriter hides the Writer of ctx, so that reads take no turn for it. They still note their doubts.
func WithoutWriter(ctx context.Context) context.Context {
	return context.WithValue(ctx, writerKey{}, nil)
}

// Value implements [context.Context].
func (w *Writer) Value(k any) any {
	switch k.(type) {
	case writerKey:
		return w
	case doubtsKey:
		return &w.Doubts
	}
	return w.Context.Value(k)
}

// Conflicted reports whether the last attempt ended in a conflict.
func (w *Writer) Conflicted() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.conflicted
}

// Take extends the current turn, if it has not expired. Otherwise it calls take, which must wait for a turn for at
// most wait, and return the function that releases it, or nil if it got none. hold is how long the turn is needed.
func (w *Writer) Take(take func(wait, hold time.Duration) (release func())) {
	w.mu.Lock()
	defer w.mu.Unlock()

	if w.expiry != nil {
		stillHeld := w.expiry.Stop()
		if stillHeld {
			w.expiry.Reset(turnLimit)
			return
		}
	}

	release := take(w.maxWait(), turnLimit)
	if release != nil {
		w.release = sync.OnceFunc(release)
		w.expiry = time.AfterFunc(turnLimit, w.release)
	}
}

// Place is the part that an attempt has in a round.
type Place interface {
	// Leave lets the round go on. It may be called repeatedly.
	Leave()
}

// Join is Take for a turn in a transaction that several keys share, a round. Such a turn expires by itself, and is not kept
// after a conflict. Join does nothing if w already has a turn, for which the round would wait.
//
// join returns nil if it has got no place. It is not told of a conflict that no turn could have prevented, because the attempt
// has outlasted it. The keys of a round would otherwise wait for that writer in vain, on each of its retries.
func (w *Writer) Join(join func(conflicted bool, wait time.Duration) Place) {
	w.mu.Lock()
	defer w.mu.Unlock()

	if w.expiry == nil && w.place == nil {
		w.place = join(w.conflicted && !w.tooSlow, w.maxWait())
		w.joined = time.Now()
	}
}

// maxWait returns how long to wait for a turn. It leaves most of the remaining time to the read and the write.
func (w *Writer) maxWait() time.Duration {
	if deadline, ok := w.Deadline(); ok {
		return min(turnLimit, time.Until(deadline)/4)
	}
	return turnLimit
}

// End ends an attempt and its turn. After a conflict the turn is kept briefly for the retry.
func (w *Writer) End(conflict bool) {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.conflicted = conflict
	if w.place != nil {
		w.place.Leave()
		w.place = nil
		w.tooSlow = time.Since(w.joined) > turnLimit
	}
	if w.expiry == nil {
		return
	}

	stillHeld := w.expiry.Stop()
	if stillHeld && conflict {
		w.expiry.Reset(turnGrace)
		return
	}

	w.release()
	w.expiry = nil
}
