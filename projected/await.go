package projected

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/schedule"
)

// looking is how often [Provided.Await] reads while nothing of this process shows the key.
var looking = schedule.Exponential(20*time.Millisecond).Capped(2*time.Second).JitteredBetween(0.5, 1)

// Await blocks until the view of key includes the entry with this ID, and returns [Projected]. If
// ctx ends first, it returns [Committed]. It returns [Unknown] at once if the store does not hold
// the entry, which may still be in flight. Use it to answer a client that polls after a Committed
// result.
//
// It writes nothing. It reads the store whenever this process has projected the key, and otherwise
// with a backoff of up to two seconds. A failed read is retried unless its error is permanent.
// Await returns an error only if no read has succeeded. It panics if [ProjectedWrite].Find is nil.
func (p Provided[E, K, I, ID, O]) Await(ctx context.Context, key K, id ID) (Status, error) {
	return p.await(ctx, key, id)
}

func (b *bound[R, E, K, I, ID, S, O]) await(ctx context.Context, key K, id ID) (Status, error) {
	if b.w.Find == nil {
		panic("projected: Await: ProjectedWrite.Find is nil")
	}
	shown, leave := b.w.watch.join(b.place(key))
	defer leave()
	last := Unknown
	for pauses := looking.Start(); ; {
		now, err := b.find(ctx, key, id)
		if err == nil {
			last = now
		}
		if err == nil && now != Committed || failure.IsPermanent(err) {
			return now, located(key, err)
		}
		pause, _ := pauses.Next(nil)
		timer := time.NewTimer(pause)
		select {
		case <-shown:
		case <-timer.C:
		case <-ctx.Done():
		}
		timer.Stop()
		if last == Committed && ctx.Err() != nil {
			return Committed, nil
		}
		if ctx.Err() != nil {
			return Unknown, located(key, cmp.Or(err, ctx.Err()))
		}
	}
}

// located returns err with what Await was doing, nil if it is nil.
func located(key any, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("projected: await%s: %w", failure.Key(key, err), err)
}

// find reads the record of key, and how far the entry is.
func (b *bound[R, E, K, I, ID, S, O]) find(ctx context.Context, key K, id ID) (status Status, err error) {
	defer failure.Recover(&err)
	read := func() (S, error) { return b.w.Fold.Read(b.env, ctx, key) }
	if b.w.Fold.ReadFor != nil {
		read = func() (S, error) { return b.w.Fold.ReadFor(b.env, ctx, key, []ID{id}) }
	}
	record, err := read()
	if err != nil {
		return Unknown, err
	}
	return b.w.Find(b.env, ctx, key, record, id)
}

// watch wakes the callers that wait for the view of a key when this process has projected it. A signal only
// means "read the store again", so it may be spurious, and sending it never blocks. A nil watch does nothing.
type watch[K comparable] struct {
	count   atomic.Int64 // of those who wait, so that others need no lock
	mu      sync.Mutex
	waiting map[place[K]][]chan struct{} // guarded by mu
}

// place is a key of one store: a ProjectedWrite may be provided with several.
type place[K comparable] struct {
	env any
	key K
}

func (b *bound[R, E, K, I, ID, S, O]) place(key K) place[K] { return place[K]{b.store, key} }

// join returns a channel that gets a value after each projection of a key, and a function to leave.
func (w *watch[K]) join(at place[K]) (told chan struct{}, leave func()) {
	if w == nil || at != at {
		return nil, func() {}
	}
	told = make(chan struct{}, 1)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.count.Add(1)
	w.waiting[at] = append(w.waiting[at], told)
	return told, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.count.Add(-1)
		w.waiting[at] = slices.DeleteFunc(w.waiting[at], func(c chan struct{}) bool { return c == told })
		if len(w.waiting[at]) == 0 {
			delete(w.waiting, at)
		}
	}
}

// tell lets those who wait for key look again.
func (b *bound[R, E, K, I, ID, S, O]) tell(key K) {
	w := b.w.watch
	if w == nil || w.count.Load() == 0 {
		return
	}
	at := b.place(key)
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, told := range w.waiting[at] {
		select {
		case told <- struct{}{}:
		default: // It has not looked since it was told.
		}
	}
}
