package goferry

import (
	"context"
	"errors"
	"iter"
	"maps"
	"sync"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/projected"
)

const (
	// heartbeat is how often a process rewrites the checkpoint during a slow delivery.
	heartbeat = time.Second
	// takeover is how long a checkpoint must stay unchanged before another process claims it.
	takeover = 3 * heartbeat
)

// relay decides whether this process delivers a key to a background view. The process whose commit
// found the view caught up delivers until it is caught up again, and others take over only a
// checkpoint whose fence has stopped changing. This only avoids duplicates: safety rests on the
// fences. See docs/adr/0066.
type relay struct {
	view envelope.View
	wake func(key string)

	mu      sync.Mutex
	owned   map[string]claim // guarded by mu; the keys that this process delivers
	watched map[string]claim // guarded by mu; pending keys of other processes
}

// claim is the fence of a checkpoint, and when this process first saw it.
type claim struct {
	fence  backends.Fence
	since  time.Time
	failed bool // The last delivery failed, so Close does not wait for the key.
}

func newRelay(view envelope.View) *relay {
	return &relay{view: view, owned: map[string]claim{}, watched: map[string]claim{}}
}

// committed is called after this process has appended to a log of length before.
func (r *relay) committed(key string, before int64, stored envelope.Log) {
	if mark, ok := stored.Mark(r.view.Name); ok && mark.Shown == before {
		r.moved(key, mark, mark)
		r.wake(key)
	}
}

// moved keeps the key while its view is behind, and then releases it.
func (r *relay) moved(key string, from, to backends.Mark) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if to.Behind {
		r.owned[key] = claim{fence: to.Fence, since: time.Now()}
	} else if r.owned[key].fence == from.Fence { // Otherwise a newer commit has claimed it.
		delete(r.owned, key)
	}
}

// turn reports whether this process may deliver from the checkpoint with this fence, and whether
// another may think the same. In that case a write of the checkpoint decides.
func (r *relay) turn(key string, fence backends.Fence) (allowed, contested bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if c := r.owned[key]; c.fence == fence {
		return true, time.Since(c.since) >= heartbeat
	}
	if r.watched[key].fence != fence {
		r.watched[key] = claim{fence: fence, since: time.Now()}
	}
	return time.Since(r.watched[key].since) >= takeover, true
}

// project is the Project of the view, if it is this process's turn.
func (r *relay) project(store envelope.Store, ctx context.Context, key string, log envelope.Log) (projected.Projection[string], error) {
	mark, registered := log.Mark(r.view.Name)
	if !registered {
		return r.view.Project(store, ctx, key, log)
	}
	allowed, contested := r.turn(key, mark.Fence)
	if !allowed {
		return nil, projected.ErrBehind
	}
	d := &delivery{Store: store, relay: r, key: key, lock: make(chan struct{}, 1), mark: mark}
	err := d.run(ctx, log, contested)
	if err != nil && !errors.Is(err, projected.ErrBehind) {
		r.fail(key)
	} else if d.mark.Behind && d.mark.Shown > mark.Shown {
		r.wake(key)
	}
	return nil, err
}

func (r *relay) fail(key string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if c, ok := r.owned[key]; ok {
		c.failed = true
		r.owned[key] = c
	}
}

// busy reports whether this process has deliveries left that are not failing.
func (r *relay) busy() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.owned {
		if !c.failed {
			return true
		}
	}
	return false
}

// pendingKeys is that of the view. A complete scan also forgets the keys that are no longer pending.
func (r *relay) pendingKeys(store envelope.Store, ctx context.Context) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		began, listed := time.Now(), map[string]bool{}
		for key, err := range r.view.PendingKeys(store, ctx) {
			if !yield(key, err) || err != nil {
				return
			}
			listed[key] = true
		}
		finished := func(key string, c claim) bool { return !listed[key] && c.since.Before(began) }
		r.mu.Lock()
		defer r.mu.Unlock()
		maps.DeleteFunc(r.owned, finished)
		maps.DeleteFunc(r.watched, finished)
	}
}

// delivery is the store as one projection of a relay sees it. It tracks the checkpoint, whose fence
// the heartbeat changes without the projection's knowledge.
type delivery struct {
	envelope.Store
	relay *relay
	key   string

	lock chan struct{} // held across I/O, where a mutex would stop the clock of testing/synctest
	mark backends.Mark // guarded by lock during run
}

func (d *delivery) run(ctx context.Context, log envelope.Log, contested bool) error {
	if contested {
		if err := d.touch(ctx); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var beating sync.WaitGroup
	defer beating.Wait()
	done := make(chan struct{})
	defer close(done)
	beating.Go(func() { d.beat(ctx, done, cancel) })
	_, err := d.relay.view.Project(d, ctx, d.key, log)
	return err
}

// beat keeps the key until done is closed, and calls lost if another process has taken it.
func (d *delivery) beat(ctx context.Context, done <-chan struct{}, lost func()) {
	for ctx.Err() == nil {
		select {
		case <-done:
			return
		case <-time.After(heartbeat):
			if failure.IsConflict(d.touch(ctx)) {
				lost()
			}
		}
	}
}

// touch changes the fence of a pending checkpoint, and nothing else.
func (d *delivery) touch(ctx context.Context) error {
	d.lock <- struct{}{}
	defer func() { <-d.lock }()
	if !d.mark.Behind {
		return nil
	}
	return d.move(ctx, backends.Move{Shown: d.mark.Shown, Age: backends.KeepAge})
}

// Move is that of the store, with the current fence.
func (d *delivery) Move(ctx context.Context, _ string, _ backends.Mark, move backends.Move) (backends.Mark, error) {
	d.lock <- struct{}{}
	defer func() { <-d.lock }()
	err := d.move(ctx, move)
	return d.mark, err
}

// move writes the checkpoint. d.lock is held.
func (d *delivery) move(ctx context.Context, move backends.Move) error {
	moved, err := d.Store.Move(ctx, d.key, d.mark, move)
	if err == nil {
		d.relay.moved(d.key, d.mark, moved)
		d.mark = moved
	}
	return err
}
