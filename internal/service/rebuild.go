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
	// maxRebuilds bounds the idle keys whose progress is kept.
	maxRebuilds = 1024
)

var errLogChanged = errors.New("the log changed during a rebuild")

// rebuilds keeps the progress of long rebuilds until a commit stores their result. Without it, a
// rebuild that outlasts a batch's deadline, or loses its commit to an older build, would never end.
type rebuilds struct {
	mu   sync.Mutex
	keys map[string]chan progress // guarded by mu; a channel is empty while its key is being rebuilt
}

// progress is a rebuilt state, and the last entry in it.
type progress struct {
	envelope.Snapshot
	lastID   string
	lastTime int64
}

func (r *rebuilds) of(key string) chan progress {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.keys[key] != nil {
		return r.keys[key]
	}
	for other, slot := range r.keys {
		if len(r.keys) < maxRebuilds {
			break
		}
		if len(slot) > 0 {
			delete(r.keys, other)
		}
	}
	r.keys[key] = make(chan progress, 1)
	r.keys[key] <- progress{}
	return r.keys[key]
}

func (r *rebuilds) forget(key string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.keys, key)
}

// rebuild returns the state after length entries, starting from base or from earlier progress.
func (s *Service) rebuild(ctx context.Context, key string, base envelope.Snapshot, length int64) (_ any, err error) {
	var p progress
	if length-base.Offset > shortRebuild {
		slot := s.rebuilds.of(key)
		select {
		case p = <-slot:
			defer func() { slot <- p }()
		case <-ctx.Done():
			return nil, ctx.Err()
		}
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
