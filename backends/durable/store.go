package durable

import (
	"bytes"
	"context"
	"reflect"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/backends/internal/compare"
)

var _ backends.ViewStore[string, int] = (*Store[string, int, int])(nil)

// Store keeps records with bodies B, and for each key the view V of its record as it was last
// projected. Create one with [New]; the zero value is not usable. It is safe for concurrent use.
type Store[K comparable, B, V any] struct {
	table[K, B]
	view  func(B) V
	views codec.Codec[V, []byte]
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

// NewWith is [New] with codecs of your own. It panics if one has only one of its two functions.
func NewWith[K comparable, B, V any](engine Engine, view func(body B) V, codecs Codecs[K, B, V]) *Store[K, B, V] {
	if view == nil {
		panic("durable: New: view is nil")
	}
	return &Store[K, B, V]{
		table: newTable(engine, codecs.Keys, codecs.Bodies),
		view:  view,
		views: orDefault("Views", codecs.Views, codec.JSON[V]),
	}
}

// Project writes the view of record and clears its marker, in one transaction, if the store still
// holds record. It fails with [backends.ErrConflict] otherwise.
func (s *Store[K, B, V]) Project(ctx context.Context, key K, record backends.Record[B]) error {
	view, err := blob(s.views, func() V { return s.view(record.Body) })
	if err != nil {
		return refused("project", key, err)
	}
	return s.fenced(ctx, "project", key, record.Fence, func(text string) error {
		return s.engine.Settle(ctx, text, record.Fence, view, nil)
	})
}

// View returns the view of key, and whether there is one. There is none before the first projection
// of its record.
func (s *Store[K, B, V]) View(ctx context.Context, key K) (view V, ok bool, err error) {
	text, err := s.begin(ctx, "view", key)
	if err != nil {
		return view, false, err
	}
	stored, err := s.engine.View(ctx, text)
	if err != nil || stored == nil {
		return view, false, named(ctx, "view", key, err)
	}
	if view, err = s.views.Decode(stored); err != nil {
		return view, false, undecodable("view", key, err)
	}
	return view, true, nil
}

// Compare returns how the stored view of key differs from the view of record, and writes nothing.
// It is for package audit, which accounts for concurrent writes.
func (s *Store[K, B, V]) Compare(ctx context.Context, key K, record backends.Record[B]) (c backends.Comparison[K], err error) {
	text, err := s.begin(ctx, "compare", key)
	if err != nil {
		return c, err
	}
	stored, err := s.engine.View(ctx, text)
	if err != nil {
		return c, named(ctx, "compare", key, err)
	}
	c, err = compare.Object(key, record, stored != nil, func() (bool, error) {
		return isStoredAs(s.views, func() V { return s.view(record.Body) }, stored)
	})
	if err != nil {
		return c, refused("compare", key, err)
	}
	return c, nil
}

// isStoredAs reports whether readers get from stored what they would get if the value was stored now. A
// codec may encode one value in several ways.
func isStoredAs[T any](c codec.Codec[T, []byte], value func() T, stored []byte) (bool, error) {
	now, err := blob(c, value)
	if err != nil || bytes.Equal(now, stored) {
		return err == nil, err
	}
	want, err := c.Decode(now)
	if err != nil {
		return false, err
	}
	got, err := c.Decode(stored)
	return err == nil && reflect.DeepEqual(got, want), nil
}
