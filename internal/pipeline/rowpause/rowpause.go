// Package rowpause remembers the rows whose errors have asked for a pause: see [failure.RetryAfter].
//
// Each call of a pipeline projects all rows that wait in its key's record, and the record does not say when they were
// last sent. Without this memory, a busy key would send its throttled rows again with every batch.
//
// It only saves requests. A row that is left out stays pending in the store, and one that is forgotten is sent early.
package rowpause

import (
	"context"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/pipeline/unshare"
)

const (
	// MaxRows bounds a [Memory]. While it is full, further pauses are not remembered.
	MaxRows = 16_384
	// purgeEvery is the shortest time between two searches for pauses that have passed.
	purgeEvery = time.Second
)

// Memory has the paused rows of one view, in all the stores, of type R, that the view is used with. The zero value is
// empty. It is safe for concurrent use.
//
// It has no timer, because a pipeline is never closed. The calls drop the pauses that have passed.
type Memory[R any, K, ID comparable] struct {
	// inUse is false while there are no rows, so that a healthy program takes no lock.
	inUse atomic.Bool

	// mu guards all fields below.
	mu     sync.Mutex
	rows   map[rowKey[K, ID]]pause
	keys   map[K]bool // It has the key of each row, and may have others until the next purge.
	purged time.Time
}

// rowKey identifies a row.
type rowKey[K, ID comparable] struct {
	store any // See identityOf.
	key   K
	id    ID
}

// pause is the time during which a row is not sent.
type pause struct {
	until time.Time
	cause error
	env   any // It keeps the addresses in the store's identity from being reused.
}

// LeftOutError says that a row was not sent. It has the text and the classes of the error that has asked for the pause,
// but asks only for the rest of that pause.
type LeftOutError struct {
	cause     error
	remaining time.Duration
}

func (e *LeftOutError) Error() string             { return e.cause.Error() }
func (e *LeftOutError) Unwrap() error             { return e.cause }
func (e *LeftOutError) RetryAfter() time.Duration { return e.remaining }

// Has reports whether rows of key may be paused. It allocates nothing, so it can guard the other methods.
func (m *Memory[R, K, ID]) Has(key K) bool {
	if !m.inUse.Load() {
		return false
	}

	m.mu.Lock()
	defer m.mu.Unlock()

	m.purgeLocked()
	return m.keys[key]
}

// Paused returns those of ids that a call must leave out, each with a [*LeftOutError]. It returns none if ctx comes from
// [Ignore].
func (m *Memory[R, K, ID]) Paused(env R, ctx context.Context, key K, ids []ID) map[ID]error {
	if !m.Has(key) || ctx.Value(ignoreKey{}) != nil {
		return nil
	}
	store := identityOf(env)
	now := time.Now()

	m.mu.Lock()
	defer m.mu.Unlock()

	paused := map[ID]error{}
	for _, id := range ids {
		p, found := m.rows[rowKey[K, ID]{store, key, id}]
		if found && now.Before(p.until) {
			paused[id] = &LeftOutError{cause: p.cause, remaining: p.until.Sub(now)}
		}
	}
	return paused
}

// Sent records an attempt to write the rows of ids. A row is paused if its error in failed asks for that, and otherwise
// its earlier pause ends.
func (m *Memory[R, K, ID]) Sent(env R, key K, ids []ID, failed map[ID]error) {
	asked := pausesAskedBy(failed) // This calls methods of the user's errors, so it must not hold the lock.
	if len(asked) == 0 && !m.Has(key) {
		return
	}
	key = unshare.Copy(key) // The pauses outlive the call.
	boxedEnv := any(env)
	store := identityOf(boxedEnv)
	now := time.Now()

	m.mu.Lock()
	defer m.mu.Unlock()

	m.purgeLocked()
	for _, id := range ids {
		row := rowKey[K, ID]{store, key, id}
		delete(m.rows, row)

		if asked[id] > 0 && len(m.rows) < MaxRows {
			row.id = unshare.Copy(id)
			m.addLocked(row, pause{until: now.Add(asked[id]), cause: failed[id], env: boxedEnv})
		}
	}
}

// pausesAskedBy returns the pause of each error that asks for one.
func pausesAskedBy[ID comparable](failed map[ID]error) map[ID]time.Duration {
	if len(failed) == 0 {
		return nil
	}

	asked := map[ID]time.Duration{}
	for id, err := range failed {
		if after := failure.After(err); after > 0 {
			asked[id] = after
		}
	}
	return asked
}

func (m *Memory[R, K, ID]) addLocked(row rowKey[K, ID], p pause) {
	if m.rows == nil {
		m.rows = map[rowKey[K, ID]]pause{}
		m.keys = map[K]bool{}
	}

	m.rows[row] = p
	m.keys[row.key] = true
	m.inUse.Store(true)
}

// purgeLocked drops the pauses that have passed, unless that was done recently. It builds new maps, because a map does
// not shrink.
func (m *Memory[R, K, ID]) purgeLocked() {
	// The clock can go back if tests in virtual time share a pipeline.
	now := time.Now()
	if now.Sub(m.purged).Abs() < purgeEvery {
		return
	}
	m.purged = now

	old := m.rows
	m.rows = nil
	m.keys = nil
	for row, p := range old {
		if now.Before(p.until) {
			m.addLocked(row, p)
		}
	}
	m.inUse.Store(m.rows != nil)
}

// Join returns all rows that stay pending: those that have failed, and those that were left out. It may modify paused.
func Join[ID comparable](failed, paused map[ID]error) map[ID]error {
	if len(paused) == 0 {
		return failed
	}

	maps.Copy(paused, failed)
	return paused
}

// ignoreKey is the context key of [Ignore].
type ignoreKey struct{}

// Ignore returns a context in which a projection sends all rows. It is for Resume, whose caller decides when to try, and
// for sweepers, which have a backoff of their own.
func Ignore(ctx context.Context) context.Context {
	return context.WithValue(ctx, ignoreKey{}, true)
}
