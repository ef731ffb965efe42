package service

import (
	"cmp"
	"context"
	"errors"
	"sync"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/service/envelope"
)

// A rebuild computes a state from the events of a log. It is needed if the stored state has another Definition.Version,
// or cannot be decoded. The result is stored only by the key's next commit, because stores commit no state without an
// entry.

const (
	// maxShortRebuild is the number of entries up to which a rebuild is cheap enough to repeat, so that its
	// progress is not kept.
	maxShortRebuild = 256
	// maxRebuildBytes bounds the total size of the [progress] that is kept for keys whose rebuild is not running. The
	// progress of the key that was rebuilt last is kept even if it exceeds the bound.
	maxRebuildBytes = 32 << 20
	// rebuildOverhead estimates the memory for the progress of one key, without its strings.
	rebuildOverhead = 512
)

var errLogChanged = errors.New("the log changed during a rebuild")

// rebuild computes the state of key at the offset in the parameter length, by applying the events before that offset.
// It starts from base, or from the progress of an earlier rebuild of key if that is further along.
func (s *Service) rebuild(ctx context.Context, key string, base envelope.Snapshot, length int64) (_ any, err error) {
	// A long rebuild continues from the progress of the key's earlier rebuilds. It saves its own progress for the next
	// one when it returns, even after an error or a panic. A short rebuild starts from base every time.
	var p progress
	if length-base.Offset > maxShortRebuild {
		var release func(progress)
		p, release, err = s.rebuilds.acquire(ctx, key)
		if err != nil {
			return nil, err
		}
		defer func() { release(p) }()
	}

	// The progress is useless if the key has been purged since, or if base is further along, as after a deletion.
	sameLog, err := s.matchesLog(ctx, key, p)
	if err != nil {
		return nil, err
	}
	if !sameLog || p.Offset < base.Offset {
		p = progress{Snapshot: base}
	}

	state, reached, err := s.replay(ctx, key, &p, length)
	if err == nil && reached != length {
		// Either entries were removed meanwhile, or another rebuild has read a longer log, run first, and saved
		// progress that is past the offset wanted here. A conflict makes the caller read the log again.
		err = &backends.Error{Op: "entries", Key: key, Class: backends.ErrConflict, Err: errLogChanged}
	}
	return state, err
}

// matchesLog reports whether p was made from the current log of key, rather than from a deleted log with the same key.
// It returns false if p records no last entry to compare.
func (s *Service) matchesLog(ctx context.Context, key string, p progress) (bool, error) {
	if p.lastID == "" {
		return false, nil
	}

	// An ID alone can occur again in a new log, so compare the time too.
	for row, err := range s.Store.Entries(ctx, key, p.Offset-1, p.Offset) {
		return row.ID == p.lastID && row.Entry.Time == p.lastTime, err
	}
	return false, nil
}

// replay applies the entries from p.Offset up to length, and returns the state and the offset that it has reached.
// It stops without an error at a missing entry. It saves its progress in p, even if it fails on the way, unless
// the state that it has reached cannot be encoded.
func (s *Service) replay(ctx context.Context, key string, p *progress, length int64) (state any, reached int64, err error) {
	state, err = s.model.DecodeState(p.State)
	if err != nil {
		return state, p.Offset, err
	}

	next := *p // Work on a copy, so that a panic of evolve leaves p consistent.
	var encodeErr error
	for row, readErr := range s.Store.Entries(ctx, key, p.Offset, length) {
		err = cmp.Or(readErr, ctx.Err())
		if err != nil || row.Pos != next.Offset {
			break
		}

		var events []any
		events, err = EventsOf[any](s.model, key, row)
		if err != nil {
			break
		}

		// The entry is committed, so it counts even if the state after it could not be stored.
		state, next.State, encodeErr = s.model.apply(state, events)
		next.Offset = row.Pos + 1
		next.lastID = row.ID
		next.lastTime = row.Entry.Time
	}

	// Model.apply skips the encoding if a JSON round trip would not change the state. The progress needs that JSON.
	advanced := next.Offset > p.Offset
	if advanced && next.State == "" && encodeErr == nil {
		next.State, encodeErr = s.model.encodeState(state)
	}
	if encodeErr == nil {
		*p = next
	}
	return state, next.Offset, err
}

// progress is how far a rebuild has come: an encoded state with its offset, and the ID and the time of the last
// entry that the state includes.
type progress struct {
	envelope.Snapshot
	lastID   string
	lastTime int64
}

// rebuilds keeps the progress of long rebuilds until a commit stores their result. Otherwise a rebuild would start over
// for ever if it outlasts a batch's deadline, or if an older build keeps committing to the key before it is done. The
// type also makes the rebuilds of one key run one after another. The zero value is empty.
type rebuilds struct {
	mu    sync.Mutex
	keys  map[string]*keyRebuild // guarded by mu
	bytes int                    // guarded by mu; the sum of keyRebuild.bytes over keys
}

// keyRebuild holds the progress of one key.
type keyRebuild struct {
	// progress has capacity one, and acts as a lock: it is empty while a rebuild of the key is running.
	progress chan progress
	bytes    int // guarded by rebuilds.mu; the estimated size of the progress
}

// acquire waits until no other rebuild of key is running, and returns the key's progress, which may be zero. Unless
// acquire fails, the caller must call release once, with the progress that it has reached.
func (r *rebuilds) acquire(ctx context.Context, key string) (p progress, release func(progress), err error) {
	r.mu.Lock()
	kept, known := r.keys[key]
	if !known {
		if r.keys == nil {
			r.keys = map[string]*keyRebuild{}
		}
		kept = &keyRebuild{progress: make(chan progress, 1)} // The channel is empty, so this call holds the key.
		r.keys[key] = kept
	}
	r.mu.Unlock()

	if known {
		select {
		case p = <-kept.progress:
		case <-ctx.Done():
			return p, nil, ctx.Err()
		}
	}
	return p, func(p progress) { r.release(key, kept, p) }, nil
}

// release stores p as the progress of key, and lets the next rebuild of the key begin.
func (r *rebuilds) release(key string, kept *keyRebuild, p progress) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.keys[key] == kept { // The key may have been removed from the map meanwhile.
		size := rebuildOverhead + len(key) + len(p.lastID) + len(p.State)
		r.bytes += size - kept.bytes
		kept.bytes = size
	}

	// Evict first, while key still counts as running, so that its own progress stays.
	r.evictLocked()
	kept.progress <- p
}

// evictLocked drops the progress of keys whose rebuild is not running, until the rest fits into maxRebuildBytes. It
// picks arbitrary keys. If it picked the oldest, keys that are rebuilt in rotation could each lose their progress
// before every attempt. The caller must hold r.mu.
func (r *rebuilds) evictLocked() {
	for key, kept := range r.keys {
		if r.bytes <= maxRebuildBytes {
			return
		}
		if idle := len(kept.progress) > 0; idle {
			r.removeLocked(key)
		}
	}
}

// forget drops the progress of key.
//
// A rebuild that is running is not disturbed, but later rebuilds do not get its progress.
func (r *rebuilds) forget(key string) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.removeLocked(key)
}

// removeLocked drops the progress of key, if there is any. The caller must hold r.mu.
func (r *rebuilds) removeLocked(key string) {
	if kept := r.keys[key]; kept != nil {
		r.bytes -= kept.bytes
		delete(r.keys, key)
	}
}
