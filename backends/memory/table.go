package memory

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/base/unshare"
)

var errUnfindable = fmt.Errorf("%w: the key is not equal to itself, so no read could find it", backends.ErrInvalid)

// table has the records of a store, and the methods that need no view. Every stored record gets a fence that
// no key has had, so an old read cannot match a key that was deleted and created again. The key of a pending
// record is in either behind or parked, and other keys are in neither.
type table[K comparable, B any] struct {
	mu      sync.Mutex
	records map[K]backends.Record[B] // guarded by mu
	behind  map[K]time.Time          // guarded by mu; the keys of pending records, and since when they are listed
	parked  map[K]bool               // guarded by mu; the keys of parked ones, which are not in behind
	fence   backends.Fence           // guarded by mu; the last one that any key got
}

func newTable[K comparable, B any]() table[K, B] {
	return table[K, B]{records: map[K]backends.Record[B]{}, behind: map[K]time.Time{}, parked: map[K]bool{}}
}

// Read returns the record of key, or the zero record if there is none.
func (t *table[K, B]) Read(ctx context.Context, key K) (backends.Record[B], error) {
	if err := backends.Ended(ctx, "read", key); err != nil {
		return backends.Record[B]{}, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.records[key], nil
}

// Commit stores the body of next if the store still holds read, and fails with
// [backends.ErrConflict] otherwise. It returns the record as stored, with its new fence. The marker
// is set if next has it or if it was set before, because a commit never clears a marker.
func (t *table[K, B]) Commit(ctx context.Context, key K, read, next backends.Record[B]) (backends.Record[B], error) {
	var stored backends.Record[B]
	err := t.write(ctx, "commit", key, read, func(held backends.Record[B]) {
		next.Behind, next.Refused = held.Behind || next.Behind, held.Refused.Reopened()
		stored = t.put(key, next)
	})
	return stored, err
}

// PendingKeys yields the keys whose record is pending, and not parked, when the loop over them
// begins, in no particular order.
func (t *table[K, B]) PendingKeys(ctx context.Context) iter.Seq2[K, error] {
	return list(ctx, func() []K {
		t.mu.Lock()
		defer t.mu.Unlock()
		return slices.Collect(maps.Keys(t.behind))
	})
}

// Lag returns how many records are pending, how long the one that has waited longest, and how many
// are parked.
func (t *table[K, B]) Lag(ctx context.Context) (backends.Lag, error) {
	if err := backends.Ended(ctx, "lag", nil); err != nil {
		return backends.Lag{}, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	lag := lagOf(maps.Values(t.behind))
	lag.Parked = int64(len(t.parked))
	return lag, nil
}

// lagOf returns the lag of views that are behind since these times.
func lagOf(times iter.Seq[time.Time]) backends.Lag {
	lag, now := backends.Lag{}, time.Now()
	for since := range times {
		lag.Pending++
		lag.Age = max(lag.Age, now.Sub(since))
	}
	return lag
}

// Keys yields the keys that the store holds when the loop over them begins, in no particular order.
func (t *table[K, B]) Keys(ctx context.Context) iter.Seq2[K, error] {
	return list(ctx, func() []K {
		t.mu.Lock()
		defer t.mu.Unlock()
		return slices.Collect(maps.Keys(t.records))
	})
}

// list yields the keys of a snapshot, so that the caller may use the store in the loop.
func list[K comparable](ctx context.Context, snapshot func() []K) iter.Seq2[K, error] {
	return func(yield func(K, error) bool) {
		if err := backends.Ended(ctx, "list", nil); err != nil {
			var none K
			yield(none, err)
			return
		}
		for _, key := range snapshot() {
			if !yield(key, nil) {
				return
			}
		}
	}
}

// write calls apply, with the lock held, if the store still holds read. Every fenced write goes
// through it.
func (t *table[K, B]) write(ctx context.Context, op string, key K, read backends.Record[B], apply func(held backends.Record[B])) error {
	if err := backends.Ended(ctx, op, key); err != nil {
		return err
	}
	if key != key {
		return &backends.Error{Op: op, Key: key, Class: backends.ErrRefused, Err: errUnfindable}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	held := t.records[key]
	if held.Fence != read.Fence {
		return conflict(op, key)
	}
	apply(held)
	return nil
}

// rewrite is write for a record that must exist. It fails with a conflict for fence 0, which is
// that of a key that the store does not hold.
func (t *table[K, B]) rewrite(ctx context.Context, op string, key K, read backends.Record[B], apply func(held backends.Record[B])) error {
	if read.Fence == 0 {
		return conflict(op, key)
	}
	return t.write(ctx, op, key, read, apply)
}

// put stores a record with the next fence. All keys share one counter, so that a key that is
// deleted and created again never gets a fence that it had before.
func (t *table[K, B]) put(key K, next backends.Record[B]) backends.Record[B] {
	key = unshare.Copy(key)
	t.fence++
	next.Fence = t.fence
	t.records[key] = next
	parked := next.Refusal().Parked
	if _, was := t.behind[key]; next.Behind && !parked && !was {
		t.behind[key] = time.Now()
	} else if !next.Behind || parked {
		delete(t.behind, key)
	}
	if parked {
		t.parked[key] = true
	} else {
		delete(t.parked, key)
	}
	return next
}

func (t *table[K, B]) drop(key K) {
	delete(t.records, key)
	delete(t.behind, key)
	delete(t.parked, key)
}

func conflict(op string, key any) error {
	return &backends.Error{Op: op, Key: key, Class: backends.ErrConflict}
}
