package jsonvalue

import "reflect"

// zeroer is a type that decides for itself whether omitzero leaves it out.
type zeroer interface{ IsZero() bool }

// Omission returns a function that reports whether omitzero or omitempty leaves out a value of the field f. It returns
// nil if f is always written.
//
// encoding/json calls no method but IsZero on such a value, and the others may not work: those of an unset
// struct{*regexp.Regexp} panic.
func Omission(f reflect.StructField) func(v reflect.Value) bool {
	omitsZero, omitsEmpty := hasOption(f, "omitzero"), hasOption(f, "omitempty")
	if !omitsZero && !omitsEmpty || Embedded(f) != nil {
		return nil
	}

	isZero := reflect.Value.IsZero
	if hasIsZero(f.Type) {
		isZero = callIsZero
	}
	return func(v reflect.Value) bool { return omitsEmpty && isEmpty(v) || omitsZero && isZero(v) }
}

// hasIsZero reports whether t or a pointer to it is a [zeroer].
func hasIsZero(t reflect.Type) bool {
	if t.Kind() != reflect.Pointer {
		t = reflect.PointerTo(t)
	}
	return t.Implements(reflect.TypeFor[zeroer]())
}

// callIsZero calls the method as encoding/json does: never on nil, and on a copy if v has no address.
func callIsZero(v reflect.Value) bool {
	if v.Kind() != reflect.Pointer {
		v = PointerTo(v)
	}
	return v.IsNil() || v.Interface().(zeroer).IsZero()
}

// isEmpty reports whether omitempty leaves out v.
func isEmpty(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.Struct:
		return false
	case reflect.Array, reflect.Slice, reflect.Map:
		return v.Len() == 0
	}
	return v.IsZero()
}

// PointerTo returns a pointer to v, or to a copy if v has no address.
func PointerTo(v reflect.Value) reflect.Value {
	if v.CanAddr() {
		return v.Addr()
	}
	pointer := reflect.New(v.Type())
	pointer.Elem().Set(v)
	return pointer
}
