package postgres

import (
	"iter"

	"github.com/goferry/goferry/backends/durable"
)

// Store keeps records with one view each.
//
// Deprecated: Use [durable.Store].
type Store[K comparable, B, V any] = durable.Store[K, B, V]

// RowStore keeps records whose views are rows.
//
// Deprecated: Use [durable.RowStore].
type RowStore[K comparable, B any, ID comparable, Row any] = durable.RowStore[K, B, ID, Row]

// New returns a store on the kind Config.LegacyKind. It panics if an argument is nil.
//
// Deprecated: Use [durable.New] with [DB.Kind].
func New[K comparable, B, V any](db *DB, view func(body B) V) *Store[K, B, V] {
	return durable.NewDeferred[K](legacyEngine(db), view)
}

// NewRows returns a row store on the kind Config.LegacyKind. It panics if an argument is nil.
//
// Deprecated: Use [durable.NewRows] with [DB.Kind].
func NewRows[K comparable, B any, ID comparable, Row any](db *DB, of func(body B) iter.Seq2[ID, Row], id func(row Row) ID) *RowStore[K, B, ID, Row] {
	return durable.NewRowsDeferred[K](legacyEngine(db), of, id)
}

// legacyEngine returns the engine of Config.LegacyKind.
func legacyEngine(db *DB) durable.Engine {
	if db == nil {
		return nil // The constructor panics with a clear message.
	}
	return db.Kind(db.config.LegacyKind)
}
