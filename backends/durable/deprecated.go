package durable

import (
	"fmt"
	"iter"

	"github.com/goferry/goferry/backends/codec"
)

// NewDeferred returns a [Store] whose codecs are set afterwards, by its With methods. Unlike [New], it does
// not panic on a type that the default codec does not support: operations that need that codec fail instead.
//
// Deprecated: Use [NewWith]. NewDeferred exists for the deprecated constructors of the databases.
func NewDeferred[K comparable, B, V any](engine Engine, view func(body B) V) *Store[K, B, V] {
	return NewWith(engine, view, Codecs[K, B, V]{
		Keys:   orFailing(codec.Text[K]),
		Bodies: orFailing(codec.JSON[B]),
		Views:  orFailing(codec.JSON[V]),
	})
}

// NewRowsDeferred returns a [RowStore] whose codecs are set afterwards, as [NewDeferred] describes.
//
// Deprecated: Use [NewRowsWith].
func NewRowsDeferred[K comparable, B any, ID comparable, Row any](engine Engine, of func(body B) iter.Seq2[ID, Row], id func(row Row) ID) *RowStore[K, B, ID, Row] {
	return NewRowsWith(engine, of, id, RowCodecs[K, B, ID, Row]{
		Keys:   orFailing(codec.Text[K]),
		IDs:    orFailing(codec.Text[ID]),
		Bodies: orFailing(codec.JSON[B]),
		Rows:   orFailing(codec.JSON[Row]),
	})
}

// orFailing returns the result of newDefault. If that panics because the default codec does not support T,
// it returns a codec that always fails with the panic's message.
func orFailing[T, Stored any](newDefault func() codec.Codec[T, Stored]) (c codec.Codec[T, Stored]) {
	defer func() {
		if reason := recover(); reason != nil {
			err := fmt.Errorf("%v", reason)
			c.Encode = func(T) (none Stored, _ error) { return none, err }
			c.Decode = func(Stored) (none T, _ error) { return none, err }
		}
	}()

	return newDefault()
}

// WithKeys returns a copy of s that encodes keys with c.
//
// Deprecated: Pass [Codecs].Keys to [NewWith].
func (s *Store[K, B, V]) WithKeys(c codec.Codec[K, string]) *Store[K, B, V] {
	changed := *s
	changed.keys = codec.Checked(c)
	return &changed
}

// WithBodies returns a copy of s that encodes bodies with c.
//
// Deprecated: Pass [Codecs].Bodies to [NewWith].
func (s *Store[K, B, V]) WithBodies(c codec.Codec[B, []byte]) *Store[K, B, V] {
	changed := *s
	changed.bodies = c
	return &changed
}

// WithViews returns a copy of s that encodes views with c.
//
// Deprecated: Pass [Codecs].Views to [NewWith].
func (s *Store[K, B, V]) WithViews(c codec.Codec[V, []byte]) *Store[K, B, V] {
	changed := *s
	changed.views = c
	return &changed
}

// WithKeys returns a copy of s that encodes keys with c.
//
// Deprecated: Pass [RowCodecs].Keys to [NewRowsWith].
func (s *RowStore[K, B, ID, Row]) WithKeys(c codec.Codec[K, string]) *RowStore[K, B, ID, Row] {
	changed := *s
	changed.keys = codec.Checked(c)
	return &changed
}

// WithBodies returns a copy of s that encodes bodies with c.
//
// Deprecated: Pass [RowCodecs].Bodies to [NewRowsWith].
func (s *RowStore[K, B, ID, Row]) WithBodies(c codec.Codec[B, []byte]) *RowStore[K, B, ID, Row] {
	changed := *s
	changed.bodies = c
	return &changed
}

// WithIDs returns a copy of s that encodes row IDs with c.
//
// Deprecated: Pass [RowCodecs].IDs to [NewRowsWith].
func (s *RowStore[K, B, ID, Row]) WithIDs(c codec.Codec[ID, string]) *RowStore[K, B, ID, Row] {
	changed := *s
	changed.ids = codec.Checked(c)
	return &changed
}

// WithRows returns a copy of s that encodes rows with c.
//
// Deprecated: Pass [RowCodecs].Rows to [NewRowsWith].
func (s *RowStore[K, B, ID, Row]) WithRows(c codec.Codec[Row, []byte]) *RowStore[K, B, ID, Row] {
	changed := *s
	changed.rows = c
	return &changed
}
