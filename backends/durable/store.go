package durable

import (
	"context"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/backends/internal/compare"
)

var _ backends.ViewStore[string, int] = (*Store[string, int, int])(nil)

// Store keeps records with bodies B, and for each key the view V of its record as it was last
// projected. Create one with [New]; the zero value is not usable. It is safe for concurrent use.
type Store[K comparable, B, V any] struct {
	recordStore[K, B]
	viewOf func(B) V // Derives the view from a body.
	views  codec.Codec[V, []byte]
}

// New returns a store on the records of engine. Only the key type must be written out:
// New[string](db.Kind("accounts"), view). view returns the view of a body. It must be pure, and is
// also called for projections that then fail.
//
// Keys are encoded with [codec.Text], and bodies and views with [codec.JSON]. New panics if one of
// these does not support its type, or if an argument is nil. For other types use [NewWith].
func New[K comparable, B, V any](engine Engine, view func(body B) V) *Store[K, B, V] {
	return NewWith(engine, view, Codecs[K, B, V]{})
}

// Codecs are the codecs of a [Store]. A zero field means the default.
type Codecs[K comparable, B, V any] struct {
	// Keys is [codec.Text] by default. The store uses [codec.Checked] on it.
	Keys codec.Codec[K, string]
	// Bodies is [codec.JSON] by default.
	Bodies codec.Codec[B, []byte]
	// Views is [codec.JSON] by default.
	Views codec.Codec[V, []byte]

	_ struct{}
}

// NewWith returns a store on the records of engine that uses codecs in place of the defaults of [New].
// It panics if a codec has only one of its two functions.
func NewWith[K comparable, B, V any](engine Engine, view func(body B) V, codecs Codecs[K, B, V]) *Store[K, B, V] {
	if view == nil {
		panic("durable: New: view is nil")
	}

	return &Store[K, B, V]{
		recordStore: newRecordStore(engine, codecs.Keys, codecs.Bodies),
		viewOf:      view,
		views:       orDefault("Views", codecs.Views, codec.JSON[V]),
	}
}

// Project writes the view of record and clears its marker, in one transaction, if the store still
// holds record. It fails with [backends.ErrConflict] otherwise.
func (s *Store[K, B, V]) Project(ctx context.Context, key K, record backends.Record[B]) error {
	view, err := encodeBytes(s.views, func() V { return s.viewOf(record.Body) })
	if err != nil {
		return invalidError("project", key, err)
	}

	return s.writeExisting(ctx, "project", key, record.Fence, func(keyText string) error {
		return s.engine.Settle(ctx, keyText, record.Fence, view, nil)
	})
}

// View returns the view of key, and whether there is one. There is none before the first projection
// of its record.
func (s *Store[K, B, V]) View(ctx context.Context, key K) (view V, ok bool, err error) {
	keyText, err := prepareKey(ctx, "view", s.keys, key)
	if err != nil {
		return view, false, err
	}

	stored, err := s.engine.View(ctx, keyText)
	if err != nil {
		return view, false, engineError(ctx, "view", key, err)
	}
	if stored == nil {
		return view, false, nil
	}

	view, err = s.views.Decode(stored)
	if err != nil {
		return view, false, undecodableError("view", key, err)
	}
	return view, true, nil
}

// Compare returns how the stored view of key differs from the view of record, and writes nothing.
// It is for package audit, which accounts for concurrent writes.
func (s *Store[K, B, V]) Compare(ctx context.Context, key K, record backends.Record[B]) (c backends.Comparison[K], err error) {
	keyText, err := prepareKey(ctx, "compare", s.keys, key)
	if err != nil {
		return c, err
	}

	stored, err := s.engine.View(ctx, keyText)
	if err != nil {
		return c, engineError(ctx, "compare", key, err)
	}

	c, err = compare.Object(key, record, stored != nil, func() (bool, error) {
		return isStoredAs(s.views, func() V { return s.viewOf(record.Body) }, stored)
	})
	if err != nil {
		return c, invalidError("compare", key, err)
	}
	return c, nil
}
