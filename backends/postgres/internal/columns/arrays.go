package columns

import (
	"reflect"

	"github.com/jackc/pgx/v5/pgtype"
)

// Slices are flattened here, because pgx's own way depends on what it has encoded before. It checks only the first value of
// a type for inner slices of different lengths, and cuts later ones. After a slice of a named type, it fails for nested ones.

// elementOf returns the codec and the Go type of an array's elements, and the number of slices around them. A []byte can be
// an element itself. If field is not such an array, elementOf returns its arguments and zero.
func (v *converter) elementOf(oid uint32, field reflect.Type) (elementOID uint32, element reflect.Type, dimensions int) {
	array, isArray := v.codec(oid).(*pgtype.ArrayCodec)

	element = field
	if element.Kind() == reflect.Pointer {
		element = element.Elem()
	}
	for isArray && element.Kind() == reflect.Slice && !hasValuer(element) && !v.hasPlans(array.ElementType.OID, element) {
		element = element.Elem()
		dimensions++
	}

	if dimensions == 0 {
		return oid, field, 0
	}
	return array.ElementType.OID, element, dimensions
}

// flatten returns the array in a slice or behind a pointer to one. It fails if the slices of one dimension differ in length.
func (c conversion) flatten(field reflect.Value) (pgtype.Array[any], error) {
	var array pgtype.Array[any]
	field = reflect.Indirect(field)
	if !field.IsValid() || field.IsNil() && !c.notNull {
		return array, nil
	}

	level := []reflect.Value{field}
	for len(array.Dims) < c.dimensions && len(level) > 0 {
		length := level[0].Len()
		array.Dims = append(array.Dims, pgtype.ArrayDimension{Length: int32(length), LowerBound: 1})

		inner := make([]reflect.Value, 0, length)
		for _, slice := range level {
			if slice.Len() != length {
				return array, errMisfit
			}
			for i := range length {
				inner = append(inner, slice.Index(i))
			}
		}
		level = inner
	}

	array.Valid = true
	array.Elements = make([]any, len(level))
	for i, element := range level {
		if c.byPointer {
			element = element.Addr()
		}
		array.Elements[i] = element.Interface()
	}
	return array, nil
}
