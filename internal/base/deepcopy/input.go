package deepcopy

import "reflect"

// largeTable is the number of entries above which a map, or a slice whose elements are not flat, is not copied with each input.
// Such a table is usually shared by all inputs, and its copy would cost many times as much as the commit.
const largeTable = 1024

// Input returns input with copies of the slices and maps that it holds by value, except for large tables and for those in a
// struct that has a lock. Pointers keep their identity, and are not followed.
func Input[T any](input T) T {
	t := reflect.TypeFor[T]()
	if t.Kind() == reflect.Pointer || IsFlat(t) {
		return input
	}

	copied := new(input)
	detachInput(copied)
	return *copied
}

func detachInput(pointer any) {
	c := copier{forInput: true}
	c.detachTarget(pointer)
}

// detachForInput handles what is special in [Input], and reports whether v is done.
func (c *copier) detachForInput(v reflect.Value) (done bool) {
	switch kind := v.Kind(); {
	case kind == reflect.Struct:
		return hasLock(v.Type())
	case kind == reflect.Array:
		return false
	case v.IsNil():
		return true
	}

	switch v = settable(v); v.Kind() {
	case reflect.Interface:
		if held := v.Elem(); held.Kind() != reflect.Pointer && !IsFlat(held.Type()) {
			v.Set(c.copyOf(held))
		}
	case reflect.Slice, reflect.Map:
		isBuffer := v.Kind() == reflect.Slice && IsFlat(v.Type().Elem())
		if isBuffer || v.Len() <= largeTable {
			c.detachReference(v)
		}
	}
	return true
}
