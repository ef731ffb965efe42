package ferry

import (
	"math"
	"reflect"
)

// sameValue reports whether a call can use either of two context values in place of the other. It is ==, extended to all
// types: maps, slices and functions are the same if they are identical, as pointers are.
//
// Nothing is dereferenced. Its owner may be changing it, and two transactions with equal contents are still two.
func sameValue(a, b any) bool {
	return isCopy(a, b) || sameContents(reflect.ValueOf(a), reflect.ValueOf(b))
}

// isCopy reports whether a and b are certainly copies of one interface value, such as one that two contexts have inherited.
// It works for every type, and runs no user code.
//
// Equal reflect.Values refer to the same memory, which is all that is asked here. Value.Pointer would not do for
// functions: it is the same for all closures of one literal, whichever tenant they have captured.
func isCopy(a, b any) bool {
	return [1]reflect.Value{reflect.ValueOf(a)} == [1]reflect.Value{reflect.ValueOf(b)}
}

// sameContents is sameValue for two values that were put into interfaces separately, or for parts of them.
func sameContents(a, b reflect.Value) bool {
	if !a.IsValid() || !b.IsValid() {
		return a.IsValid() == b.IsValid()
	}
	if a.Type() != b.Type() {
		return false
	}

	switch a.Kind() {
	case reflect.Struct:
		return sameParts(a, b, a.NumField(), reflect.Value.Field)
	case reflect.Array:
		return sameParts(a, b, a.Len(), reflect.Value.Index)
	case reflect.Interface:
		return sameContents(a.Elem(), b.Elem())
	case reflect.Map:
		return a.Pointer() == b.Pointer()
	case reflect.Slice:
		return a.Pointer() == b.Pointer() && a.Len() == b.Len()
	case reflect.Func:
		// A function in an unexported field cannot be identified, so it counts as different.
		return a.IsNil() && b.IsNil() || a.CanInterface() && isCopy(a.Interface(), b.Interface())
	case reflect.Float32, reflect.Float64:
		return a.Equal(b) || math.IsNaN(a.Float()) && math.IsNaN(b.Float())
	}
	return a.Equal(b)
}

// sameParts reports whether the first count fields or elements of a and b are the same.
func sameParts(a, b reflect.Value, count int, part func(reflect.Value, int) reflect.Value) bool {
	for i := range count {
		if !sameContents(part(a, i), part(b, i)) {
			return false
		}
	}
	return true
}
