// Package pgarray hands slices to pgx without boxing their elements.
//
// pgx converts each element of a plain slice to an interface, which allocates. A pointer to the element does not.
package pgarray

import "github.com/jackc/pgx/v5/pgtype"

// Element is the type of a text, a bigint or a bytea.
type Element interface{ string | int64 | []byte }

// Array is an argument that pgx encodes like the plain slice, provided that it knows the type of the parameter.
type Array[T Element] []T

var _ pgtype.ArrayGetter = Array[string]{}

// Dimensions implements [pgtype.ArrayGetter].
func (a Array[T]) Dimensions() []pgtype.ArrayDimension { return pgtype.FlatArray[T](a).Dimensions() }

// Index implements [pgtype.ArrayGetter].
func (a Array[T]) Index(i int) any { return valuerOf(&a[i]) }

// IndexType implements [pgtype.ArrayGetter].
func (Array[T]) IndexType() any { return valuerOf(new(T)) }

func valuerOf(element any) any {
	switch element := element.(type) {
	case *string:
		return (*text)(element)
	case *int64:
		return (*bigint)(element)
	}
	return (*bytea)(element.(*[]byte))
}

type (
	text   string
	bigint int64
	bytea  []byte
)

func (t *text) TextValue() (pgtype.Text, error) {
	return pgtype.Text{String: string(*t), Valid: true}, nil
}

func (n *bigint) Int64Value() (pgtype.Int8, error) {
	return pgtype.Int8{Int64: int64(*n), Valid: true}, nil
}

func (b *bytea) BytesValue() ([]byte, error) { return *b, nil }
