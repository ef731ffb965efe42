package service

import (
	"cmp"
	"context"
	"errors"
	"sync"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/envelope"
)

const (
	// shortRebuild is the number of entries up to which a rebuild is cheap enough to repeat.
	shortRebuild = 256
	// maxRebuildBytes bounds the progress that is kept for idle keys, except the latest. Each key counts
	// rebuildOverhead beyond its text.
	maxRebuildBytes, rebuildOverhead = 32 << 20, 512
)

var errLogChanged = errors.New("the log changed during a rebuild")

// rebuilds keeps the progress of long rebuilds until a commit stores their result. Without it, a
// rebuild that outlasts a batch's deadline, or loses its commit to an older build, would never end.
// Its zero value is empty.
type rebuilds struct {
	mu    sync.Mutex
	keys  map[string]*rebuilt // guarded by mu
	bytes int                 // guarded by mu; the sum of all keys
}

type rebuilt struct {
	progress chan progress // empty while the key is being rebuilt
	bytes    int           // guarded by the mu of its rebuilds
}

// progress is a rebuilt state, and the last entry in it.
type progress struct {
	envelope.Snapshot
	lastID   string
	lastTime int64
}

// acquire waits for the running rebuild of key, if there is one, and returns its progress. Call release once.
func (r *rebuilds) acquire(ctx context.Context, key string) (p progress, release func(progress), err error) {
	r.mu.Lock()
	slot, known := r.keys[key]
	if !known {
		if r.keys == nil {
			r.keys = map[string]*rebuilt{}
		}
		slot = &rebuilt{progress: make(chan progress, 1)}
		r.keys[key] = slot
	}
	r.mu.Unlock()
	if known {
		select {
		case p = <-slot.progress:
		case <-ctx.Done():
			return p, nil, ctx.Err()
		}
	}
	return p, func(p progress) { r.release(key, slot, p) }, nil
}

// release evicts arbitrary idle keys. By age, keys that take turns could all lose their progress each time.
func (r *rebuilds) release(key string, slot *rebuilt, p progress) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.keys[key] == slot {
		size := rebuildOverhead + len(key) + len(p.lastID) + len(p.State)
		r.bytes, slot.bytes = r.bytes-slot.bytes+size, size
	}
	for other, idle := range r.keys {
		if r.bytes <= maxRebuildBytes {
			break
		}
		if len(idle.progress) > 0 {
			r.remove(other)
		}
	}
	slot.progress <- p
}

func (r *rebuilds) forget(key string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.remove(key)
}

func (r *rebuilds) remove(key string) {
	if slot := r.keys[key]; slot != nil {
		r.bytes -= slot.bytes
		delete(r.keys, key)
	}
}

// rebuild returns the state after length entries, starting from base or from earlier progress.
func (s *Service) rebuild(ctx context.Context, key string, base envelope.Snapshot, length int64) (_ any, err error) {
	var p progress
	if length-base.Offset > shortRebuild {
		var release func(progress)
		if p, release, err = s.rebuilds.acquire(ctx, key); err != nil {
			return nil, err
		}
		defer func() { release(p) }()
	}
	switch valid, err := s.matchesLog(ctx, key, p); {
	case err != nil:
		return nil, err
	case !valid || p.Offset < base.Offset:
		p = progress{Snapshot: base}
	}
	state, reached, err := s.replay(ctx, key, &p, length)
	if err == nil && reached != length { // It is also beyond length if a later read got here first.
		err = &backends.Error{Op: "entries", Key: key, Class: backends.ErrConflict, Err: errLogChanged}
	}
	return state, err
}

// matchesLog reports whether p was made from this log, rather than a deleted one with the same key.
func (s *Service) matchesLog(ctx context.Context, key string, p progress) (bool, error) {
	if p.lastID == "" {
		return false, nil
	}
	for row, err := range s.Store.Entries(ctx, key, p.Offset-1, p.Offset) {
		return row.ID == p.lastID && row.Entry.Time == p.lastTime, err
	}
	return false, nil
}

// replay applies the entries from p to length, stops at a gap, and returns the offset that it has
// reached. It saves its progress in p, also if it fails on the way.
func (s *Service) replay(ctx context.Context, key string, p *progress, length int64) (state any, reached int64, err error) {
	if state, err = s.model.DecodeState(p.State); err != nil {
		return state, p.Offset, err
	}
	next := *p // A panic of evolve must leave p consistent.
	var unstorable error
	for row, readErr := range s.Store.Entries(ctx, key, p.Offset, length) {
		if err = cmp.Or(readErr, ctx.Err()); err != nil || row.Pos != next.Offset {
			break
		}
		var events []any
		if events, err = EventsOf[any](s.model, key, row); err != nil {
			break
		}
		// The entry is committed, so it counts even if the state after it could not be stored.
		state, next.State, unstorable = s.model.apply(state, events)
		next.Offset, next.lastID, next.lastTime = row.Pos+1, row.ID, row.Entry.Time
	}
	if next.State == "" && next.Offset > p.Offset && unstorable == nil {
		next.State, unstorable = s.model.encodeState(state)
	}
	if unstorable == nil {
		*p = next
	}
	return state, next.Offset, err
}
