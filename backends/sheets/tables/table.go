package tables

import (
	"context"
	"fmt"
	"iter"
	"reflect"

	"github.com/goferry/goferry/backends/sheets"
)

// Table stores objects of type T. Make one with [Of]. Its methods block while they read or write
// the spreadsheet, and are safe for concurrent use.
//
// Reads return applied rows, not queued ones. Outside a transaction each read is independent, and
// each write is its own transaction, with the errors of [DB.Transact].
type Table[T any] struct {
	db     *DB
	schema *schema
	tx     *Tx             // nil for none
	least  *sheets.Receipt // nil for none
}

// Of returns the table of T. It panics with the name of the field if T cannot be kept in a table:
// see the package documentation.
func Of[T any](db *DB) Table[T] { return Table[T]{db: db, schema: schemaOf(reflect.TypeFor[T]())} }

// In returns the table as part of a transaction. Its reads see what the transaction has written,
// and otherwise the table as its first read found it, unless the DB has [ReadByRow]. Its writes are
// sent when the transaction ends.
func (t Table[T]) In(tx *Tx) Table[T] {
	t.tx = tx
	return t
}

// AtLeast returns the table for reads that include the receipt's transaction and all earlier ones,
// except those that failed. Reads block until all of these have ended. In a transaction this
// applies to the table's first read, which later reads reuse.
func (t Table[T]) AtLeast(receipt sheets.Receipt) Table[T] {
	t.least = &receipt
	return t
}

func (t Table[T]) view() *Tx {
	if t.tx != nil {
		return t.tx
	}
	tx := t.db.begin()
	tx.byRow = true
	return tx
}

// Find returns the object with the key, which is given as text also if it is a number. The error
// wraps [ErrNotFound] if there is none.
func (t Table[T]) Find(ctx context.Context, key string) (*T, error) {
	row, ok, err := t.view().find(ctx, t.schema, key, t.least)
	switch {
	case err != nil:
		return nil, err
	case !ok:
		return nil, fmt.Errorf("tables: %s: %w", t.schema.table, ErrNotFound)
	}
	return t.object(row)
}

// All yields the objects in sheet order. A row that does not decode yields an error with its
// number, and iteration continues. Writes during the iteration do not affect it.
func (t Table[T]) All(ctx context.Context) iter.Seq2[*T, error] {
	return func(yield func(*T, error) bool) {
		rows, err := t.view().all(ctx, t.schema, t.least)
		if err != nil {
			yield(nil, err)
		}
		for _, row := range rows {
			if !yield(t.object(row)) {
				return
			}
		}
	}
}

// Count returns the number of rows.
func (t Table[T]) Count(ctx context.Context) (int, error) {
	rows, err := t.view().all(ctx, t.schema, t.least)
	return len(rows), err
}

// Insert adds a row for an object. It returns a [*ConflictError] if the key is taken.
func (t Table[T]) Insert(ctx context.Context, object *T) error {
	return t.write(ctx, object, (*Tx).insert)
}

// Update replaces the row that the object was read from, or that it was written to last. It keeps
// the cells of columns that T does not have. It returns a [*ConflictError] if the row has changed
// since.
func (t Table[T]) Update(ctx context.Context, object *T) error {
	return t.write(ctx, object, (*Tx).update)
}

// Delete removes the row that the object was read from, or that it was written to last. It returns
// a [*ConflictError] if the row has changed since.
func (t Table[T]) Delete(ctx context.Context, object *T) error {
	return t.write(ctx, object, (*Tx).remove)
}

func (t Table[T]) write(ctx context.Context, object *T, op func(*Tx, context.Context, *schema, reflect.Value) error) error {
	do := func(tx *Tx) error { return op(tx, ctx, t.schema, reflect.ValueOf(object).Elem()) }
	if t.tx != nil {
		return do(t.tx)
	}
	return t.db.Transact(ctx, do)
}

// Pending is a queued write whose transaction has not ended. It may still fail.
type Pending[T any] struct {
	TransactionID string
	Operation     sheets.Operation
	// Object is what the row will hold, or what the deleted row was last known to hold. Fields that
	// the write leaves as they are have their zero value. It is not yet in the table, and so cannot
	// be given to [Table.Update].
	Object *T
}

// FindPending returns the queued writes to the row with the key, in order. It is the only method
// that reads queued writes.
func (t Table[T]) FindPending(ctx context.Context, key string) ([]Pending[T], error) {
	tasks, err := t.db.queue.ReadPending(ctx, t.schema.table)
	if err != nil {
		return nil, err
	}
	var pending []Pending[T]
	for _, task := range tasks {
		if task.Key != key {
			continue
		}
		object, err := t.object(found{row: task.Row, sheet: t.schema.table, queued: true})
		if err != nil {
			return nil, err
		}
		pending = append(pending, Pending[T]{task.TransactionID, task.Operation, object})
	}
	return pending, nil
}

func (t Table[T]) object(row found) (*T, error) {
	object := new(T)
	v := reflect.ValueOf(object).Elem()
	if err := t.schema.decode(v, row); err != nil {
		return nil, err
	}
	*t.schema.modelOf(v) = row.Model
	return object, nil
}
