// Package memory stores records, logs and their views in memory, for tests and demos.
//
// An outbox gets such a store from outbox.InMemory, so its program need not import this package:
//
//	table := outbox.InMemory[Receipt]()
//	wallets, err := outbox.Open(write, table, Deposit.Key, outbox.Options{})
//
// For other pipelines, [Store] has one view object per record, [RowStore] one view row per entry, and
// [LogStore] keeps logs. They implement the interfaces of package backends, without durability. Use
// package faults to inject failures.
//
// # Concurrency
//
// Methods are atomic and safe for concurrent use. Scans iterate over a snapshot of the keys. No
// lock is held during callbacks, so they may use the store, and a panic leaves it unchanged.
//
// Values are not copied: callers share the stored slices and maps. Treat them as immutable, and
// never append in place. That includes the strings inside them, so do not store those of a request whose
// memory your server reuses. Keys and IDs of a string type are copied. Fences come from one counter per
// store and are never reused.
//
// # Errors
//
// Errors are [*backends.Error] values. A stale write fails with [backends.ErrConflict]. A call
// whose context is already done does nothing, but reports [backends.ErrUnknown] as other stores
// would.
package memory

import (
	"context"
	"reflect"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/internal/compare"
	"github.com/goferry/goferry/internal/base/unshare"
)

var _ backends.ViewStore[string, int] = (*Store[string, int, int])(nil)

// Store keeps records with bodies B, and for each key the view V of its record as it was last
// projected. The zero value is not usable: make one with [New].
type Store[K comparable, B, V any] struct {
	table[K, B]
	view  func(B) V
	views map[K]V // guarded by table.mu
}

// New makes an empty store. Only the type of the keys must be written: New[string](view). view
// returns the view of a body. It must be pure, and is also called for projections that then fail.
// New panics if view is nil.
func New[K comparable, B, V any](view func(body B) V) *Store[K, B, V] {
	if view == nil {
		panic("memory: New: view is nil")
	}
	return &Store[K, B, V]{table: newTable[K, B](), view: view, views: map[K]V{}}
}

// Project writes the view of record and clears its marker, atomically, if the store still holds
// record. It fails with [backends.ErrConflict] otherwise.
func (s *Store[K, B, V]) Project(ctx context.Context, key K, record backends.Record[B]) error {
	view := s.view(record.Body)
	return s.rewrite(ctx, "project", key, record, func(held backends.Record[B]) {
		s.put(key, backends.Record[B]{Body: held.Body})
		s.views[unshare.Copy(key)] = view
	})
}

// View returns the view of key, and whether there is one. There is none before the first projection
// of its record.
func (s *Store[K, B, V]) View(ctx context.Context, key K) (V, bool, error) {
	if err := backends.Ended(ctx, "view", key); err != nil {
		var none V
		return none, false, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	view, ok := s.views[key]
	return view, ok, nil
}

// Compare returns how the view of key differs from that of record, and writes nothing. It is for
// package audit, which filters out differences caused by concurrent writes.
func (s *Store[K, B, V]) Compare(ctx context.Context, key K, record backends.Record[B]) (backends.Comparison[K], error) {
	view, shown, err := s.View(ctx, key)
	if err != nil {
		return backends.Comparison[K]{}, err
	}
	return compare.Object(key, record, shown, func() (bool, error) { return reflect.DeepEqual(view, s.view(record.Body)), nil })
}

// Delete atomically removes the record of key and its view, if the store still holds read. It fails
// with [backends.ErrConflict] otherwise, or if read is the zero record.
//
// The record's IDs are forgotten, so a client's late retry is applied as a new entry and recreates
// the key. Delete a key only once clients have stopped submitting to it.
func (s *Store[K, B, V]) Delete(ctx context.Context, key K, read backends.Record[B]) error {
	return s.rewrite(ctx, "delete", key, read, func(backends.Record[B]) {
		s.drop(key)
		delete(s.views, key)
	})
}
