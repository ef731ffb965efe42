// Package relay runs the background views of a service: it decides which process delivers a key,
// and carries messages between keys.
package relay

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"sync"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/pipeline/fair"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

const (
	// heartbeat is how often a process rewrites the checkpoint during a slow delivery.
	heartbeat = time.Second
	// takeover is how long a checkpoint must stay unchanged before another process claims it.
	takeover = 3 * heartbeat
	// shortBacklog is the number of older entries that a new one takes along at live speed.
	shortBacklog = 64
)

// errMore has the sweeper continue a key at the rate of backlogs.
var errMore = fmt.Errorf("%w: %w", projected.ErrBehind, fair.ErrMore)

// Relay delivers one background view. The process whose commit found the view caught up delivers
// the key until it is caught up again, and others take over only a checkpoint whose fence has
// stopped changing. This only avoids duplicates: safety rests on the fences. See docs/adr/0066.
type Relay struct {
	// Sweeper does the deliveries. The caller configures and runs it.
	Sweeper *projected.Sweeper[string, string]

	store envelope.Store
	view  envelope.View

	mu     sync.Mutex
	keys   map[string]*claim // guarded by mu; the pending keys that this process knows
	handed handover          // guarded by mu; only of keys that are mine
}

// claim is what this process knows of the checkpoint of a pending key. It is a belief and not a lock: two
// processes may both have a claim that is mine, and then the first to write the checkpoint makes the other's
// write conflict. So a claim that is lost or wrong may delay or repeat a delivery, but never skips an entry.
// Relay.mu guards it.
type claim struct {
	fence   backends.Fence
	since   time.Time      // when this process first saw fence
	mine    bool           // This process delivers from fence.
	written backends.Mark  // If it is mine: the checkpoint with fence.
	prior   backends.Fence // If it is mine: the fence that this process has replaced, if any.
	taken   bool           // Another process was seen to write the checkpoint.

	backlog int64     // The entries before this offset are delivered at the rate of backlogs.
	nudged  time.Time // when a commit last asked for a key that is not mine
	urgent  bool      // The next visit may have been woken by that.
	failed  bool      // The last delivery failed, so Close does not wait for the key.
	adopted bool      // Close waits until the key is delivered or taken.
	resumed bool      // Close has woken the key, and no visit has postponed it since.
}

// record is a log as a visit has read it.
type record struct {
	envelope.Log
	known  backends.Fence // of the claim before the read
	lease  Lease
	handed []envelope.Row // the last entries, if they need not be read
}

// stale reports whether the record was not read, and is so old that another process may have taken its
// key over. A write of the checkpoint then stands in for the read, also for the lease. The age counts from
// before the commit, whose reply may have been late.
func (r record) stale() bool {
	return len(r.handed) > 0 && time.Since(time.UnixMicro(r.handed[0].Entry.Time)) >= heartbeat
}

// New returns the relay of view.
func New(store envelope.Store, view envelope.View) *Relay {
	r := &Relay{store: store, view: view, keys: map[string]*claim{}, handed: handover{tails: map[string]tail{}}}
	// A sweeper only reads and projects, so this fold takes no inputs.
	reading := fold.New[*backends.Error](func(id string) string { return id }, r.read,
		func(stored record, _ string) (record, struct{}, bool) { return stored, struct{}{}, false },
		func(envelope.Store, context.Context, string, record, record) (record, error) {
			return record{}, errors.ErrUnsupported
		}, schedule.Recurs(0))
	pending := func(stored record) bool { return view.Pending(stored.Log) }
	r.Sweeper = projected.NewSweeper(projected.New(reading, pending, r.project), store, r.pendingKeys)
	return r
}

// Committed is called after this process has appended to a log of length before.
func (r *Relay) Committed(key string, before int64, stored envelope.Log) {
	mark, ok := stored.Mark(r.view.Name)
	if !ok || !mark.Behind {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if mark.Shown == before {
		r.keys[key] = &claim{fence: mark.Fence, since: time.Now(), mine: true, written: mark}
		r.handed.take(key)
		r.handed.add(key, stored.Added())
		r.Sweeper.Wake(key)
		return
	}
	c := r.claimOf(key, mark.Fence, before)
	if c.mine && (mark.Fence == c.fence || mark.Fence == c.prior) {
		r.handed.add(key, stored.Added())
	} else if c.mine { // The key may have been taken over, or deleted and used again.
		r.handed.take(key)
	}
	// The key may be abandoned, or far back in the queue of a backfill.
	if !c.mine && time.Since(c.nudged) >= takeover {
		c.nudged, c.urgent = time.Now(), true
		r.Sweeper.Wake(key)
		time.AfterFunc(takeover-time.Since(c.since), func() { r.Sweeper.Wake(key) })
	}
}

// claimOf returns the claim of key, which it adds if necessary. r.mu is held.
func (r *Relay) claimOf(key string, fence backends.Fence, length int64) *claim {
	if r.keys[key] == nil {
		r.keys[key] = &claim{fence: fence, since: time.Now(), backlog: length}
	}
	return r.keys[key]
}

// recall returns the log of key as this process has just written it. Without handed entries, the log
// must be read. It may have changed since, as it may after a read: the checkpoint's fence decides.
func (r *Relay) recall(key string) (stored record) {
	r.mu.Lock()
	defer r.mu.Unlock()
	t, c := r.handed.take(key), r.keys[key]
	if stored.lease = NewLease(); c == nil {
		return stored
	}
	if stored.known = c.fence; c.mine && !c.failed && t.end() > c.written.Shown {
		stored.Log, stored.handed = envelope.Log{Len: t.end(), Marks: []backends.Mark{c.written}}, t.rows
	}
	return stored
}

func (r *Relay) read(store envelope.Store, ctx context.Context, key string) (stored record, err error) {
	if stored = r.recall(key); stored.handed != nil {
		return stored, nil
	}
	stored.Log, err = envelope.ReadMarks(ctx, store, key)
	r.update(key, func(c *claim) {
		c.failed = c.failed || err != nil
		// A commit that found the view caught up keeps its fence, but makes a claim that is mine.
		if err == nil && !r.view.Pending(stored.Log) && c.fence == stored.known && (!c.mine || c.fence != fenceOf(stored.Log, r.view.Name)) {
			delete(r.keys, key)
		}
	})
	return stored, err
}

func fenceOf(log envelope.Log, view string) backends.Fence {
	mark, _ := log.Mark(view)
	return mark.Fence
}

// update calls change with the claim of key, if there is one.
func (r *Relay) update(key string, change func(*claim)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if c := r.keys[key]; c != nil {
		change(c)
	}
}

// moved keeps the key while its view is behind, and then releases it.
func (r *Relay) moved(key string, from, to backends.Mark) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if to.Behind {
		c := r.claimOf(key, to.Fence, 0)
		if !c.mine || c.fence != from.Fence { // The new fence must not vouch for entries that a failover has lost.
			r.handed.take(key)
		}
		c.fence, c.since, c.mine, c.written, c.prior = to.Fence, time.Now(), true, to, from.Fence
		c.failed = c.failed && to.Shown == from.Shown
	} else if c := r.keys[key]; c != nil && c.fence == from.Fence { // Otherwise a newer commit has claimed it.
		delete(r.keys, key)
	}
}

// observe notes the checkpoint that a visit has read, and returns the claim.
func (r *Relay) observe(key string, stored record, mark backends.Mark) claim {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.claimOf(key, mark.Fence, stored.Len)
	switch {
	case c.fence == mark.Fence:
	case c.fence == 0: // It was adopted from a scan.
		c.fence, c.since, c.backlog = mark.Fence, time.Now(), stored.Len
	case c.fence != stored.known: // The claim may be newer than the read. The next visit decides.
		return claim{since: time.Now(), taken: true}
	default:
		c.fence, c.since, c.mine, c.taken = mark.Fence, time.Now(), false, true
	}
	return *c
}

// mayDeliver reports whether this process may deliver from mark. Where a duplicate is harmless or
// follows a failure anyway, it does not wait for a process that it has never seen at work.
func (r *Relay) mayDeliver(ctx context.Context, key string, mark backends.Mark, c claim) bool {
	switch {
	case c.mine || time.Since(c.since) >= takeover || ownerless(mark):
		return true
	case c.taken:
		return false
	case mark.Stall != "" || r.view.Name == envelope.TimersView: // No process owns a slot that has just opened.
		return true
	case envelope.Sends(r.view.Name):
		for row, err := range r.store.Entries(ctx, key, mark.Shown, mark.Shown+1) {
			return err == nil && time.Since(time.UnixMicro(row.Entry.Time)) >= takeover
		}
	}
	return false
}

// ownerless reports whether mark is that of a slot of timers which has failed. Every process retries
// such a slot, and none claims it, because the first may lack a destination that another has.
func ownerless(mark backends.Mark) bool { return mark.View == envelope.TimersView && mark.Stall != "" }

// project is the Project of the view, if this process may deliver the key.
func (r *Relay) project(store envelope.Store, ctx context.Context, key string, stored record) (projected.Projection[string], error) {
	stored.lease.witness = witnessOf(stored.Log, r.view.Name)
	ctx = context.WithValue(ctx, leaseKey{}, stored.lease)
	mark, registered := stored.Mark(r.view.Name)
	if !registered {
		await := fair.AwaitSlotOf(ctx)
		if await != nil && !await(ctx) {
			return nil, r.requeue(key)
		}
		return r.view.Project(store, ctx, key, stored.Log)
	}
	c := r.observe(key, stored, mark)
	postpone := func(c *claim) { c.resumed = false }
	if !r.mayDeliver(ctx, key, mark, c) {
		r.update(key, postpone)
		return nil, projected.ErrBehind
	}
	if r.update(key, func(c *claim) { c.urgent = false }); c.urgent && !c.failed && c.backlog-mark.Shown > shortBacklog {
		return nil, errMore
	}
	// If another process may think the same, a write of the checkpoint decides. Messages need none:
	// their IDs remove duplicates.
	contested := (!c.mine || time.Since(c.since) >= heartbeat) && !envelope.Sends(r.view.Name)
	d := &delivery{Store: store, relay: r, key: key, read: stored, lock: make(chan struct{}, 1), mark: mark}
	err := d.run(ctx, contested || stored.stale())
	switch {
	case errors.Is(err, errNoSlot):
		return nil, r.requeue(key)
	case err != nil && !errors.Is(err, projected.ErrBehind):
		r.update(key, func(c *claim) { c.failed = true })
	case !d.mark.Behind || d.mark.Shown == mark.Shown:
		r.update(key, postpone)
	case d.mark.Shown < c.backlog || c.failed:
		return nil, errMore
	default:
		r.Sweeper.Wake(key)
	}
	return nil, err
}

// pendingKeys is that of the view. A complete scan also forgets the keys that are no longer pending.
func (r *Relay) pendingKeys(store envelope.Store, ctx context.Context) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		r.mu.Lock()
		r.handed.prune(r.keys)
		r.mu.Unlock()
		began, listed := time.Now(), map[string]bool{}
		for key, err := range r.view.PendingKeys(store, ctx) {
			if !yield(key, err) || err != nil {
				return
			}
			listed[key] = true
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		maps.DeleteFunc(r.keys, func(key string, c *claim) bool { return !listed[key] && c.since.Before(began) })
	}
}
