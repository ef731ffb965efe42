package faults

import (
	"context"
	"slices"
	"sync"
)

// Hang blocks each later call for which match returns true, before it reaches the store, as a lock
// or a dead connection would. After release the calls proceed. A call whose context ends first is
// not executed, and fails with backends.ErrUnknown. To simulate a store that ignores its context,
// block in Plan.Hook instead.
//
//	release := f.Hang(func(op faults.Op, key any) bool { return op == faults.Commit && key == "acme" })
//	defer release()
//
// match runs once for each call, concurrently. Its key is nil for a listing. release may be called
// repeatedly. Hang panics if match is nil.
func (f *Faults) Hang(match func(op Op, key any) bool) (release func()) {
	if match == nil {
		panic("faults: Hang: match is nil")
	}
	h := &hang{match, make(chan struct{})}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.hangs = append(f.hangs, h)
	return sync.OnceFunc(func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.hangs = slices.DeleteFunc(slices.Clone(f.hangs), func(other *hang) bool { return other == h })
		close(h.released)
	})
}

type hang struct {
	match    func(Op, any) bool
	released chan struct{}
}

func (h *hang) wait(ctx context.Context, op Op, key any) {
	if h.match(op, key) {
		select {
		case <-h.released:
		case <-ctx.Done():
		}
	}
}
