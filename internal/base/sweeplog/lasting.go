package sweeplog

import (
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"
)

// forgetAfter is how long a key is remembered, at least, after its last visit.
const forgetAfter = time.Hour

// Lasting finds the keys of which the same entries stay pending from visit to visit. Failed visits alone would not show
// that, because between two of them a batch or another process may have written everything.
//
// The zero value is ready to use, also concurrently.
type Lasting[K, ID comparable] struct {
	quota Quota

	mu     sync.Mutex
	keys   map[K]*failingKey[ID] // guarded by mu
	pruned time.Time             // guarded by mu
}

type failingKey[ID comparable] struct {
	streak  Streak
	ids     []ID // What the first visit of the streak left pending.
	visited time.Time
}

// Fail counts a visit that has left entries pending. If a warning is due, it returns how long they have been failing.
func (l *Lasting[K, ID]) Fail(key K, pending map[ID]error) (length slog.Attr, due bool) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.keys == nil {
		l.keys = map[K]*failingKey[ID]{}
	}

	isPending := func(id ID) bool {
		_, found := pending[id]
		return found
	}
	failing := l.keys[key]
	if failing == nil || !slices.ContainsFunc(failing.ids, isPending) {
		failing = &failingKey[ID]{ids: slices.Collect(maps.Keys(pending))}
		l.keys[key] = failing
	}
	failing.visited = time.Now()
	l.pruneLocked()

	l.quota.Renew()
	if !failing.streak.Fail() || !l.quota.Take() {
		return slog.Attr{}, false
	}
	return failing.streak.MarkWarned(), true
}

// Succeed counts a visit after which nothing is pending.
func (l *Lasting[K, ID]) Succeed(key K) {
	l.mu.Lock()
	defer l.mu.Unlock()

	delete(l.keys, key)
	l.pruneLocked()
}

// pruneLocked forgets the keys that are no longer visited, because a batch or another process has finished them.
func (l *Lasting[K, ID]) pruneLocked() {
	if len(l.keys) == 0 || time.Since(l.pruned) < forgetAfter {
		return
	}

	maps.DeleteFunc(l.keys, func(_ K, failing *failingKey[ID]) bool { return failing.visited.Before(l.pruned) })
	l.pruned = time.Now()
}
