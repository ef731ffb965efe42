package callctx

import (
	"context"
	"sync/atomic"
)

// Bookmark lets a read of several requests go on, in the fold's next attempt, at the request that has failed.
//
// Each read has its own, so a request that a user's function has left running cannot mislead a later read.
// The methods of a nil Bookmark do nothing.
type Bookmark struct {
	writer  *Writer
	earlier any // set once

	left atomic.Pointer[any]
}

// OfferBookmark returns a bookmark for the next read with w. earlier is nil, or what the read before it has left.
func (w *Writer) OfferBookmark(earlier any) *Bookmark {
	b := &w.firstBookmark // Most folds read once, and need no allocation.
	if w.offered.Swap(true) {
		b = new(Bookmark)
	}

	b.writer, b.earlier = w, earlier
	w.bookmark.Store(b)
	return b
}

// TakeBookmark returns the bookmark that is on offer in ctx, or nil. Only the first caller gets it. If a user's function reads
// twice, it may rely on the second read being later than whatever it has done in between.
func TakeBookmark(ctx context.Context) *Bookmark {
	w := WriterOf(ctx)
	if w == nil {
		return nil
	}
	return w.bookmark.Swap(nil)
}

// PassOn offers b again, to the first part of the read that has taken it.
func (b *Bookmark) PassOn() {
	if b != nil {
		b.writer.bookmark.Store(b)
	}
}

// Offer is [Writer.OfferBookmark] for a later part of the read that has taken b.
func (b *Bookmark) Offer(earlier any) *Bookmark {
	if b == nil {
		return nil
	}
	return b.writer.OfferBookmark(earlier)
}

// Earlier returns what the failed read of the last attempt has left, or nil. That may have been a read of something else.
func (b *Bookmark) Earlier() any {
	if b == nil {
		return nil
	}
	return b.earlier
}

// Leave notes how far a read has come before it failed.
func (b *Bookmark) Leave(progress any) {
	if b != nil {
		b.left.Store(&progress)
	}
}

// Left returns the argument of Leave, or nil.
func (b *Bookmark) Left() any {
	if b == nil || b.left.Load() == nil {
		return nil
	}
	return *b.left.Load()
}
