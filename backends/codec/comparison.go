package codec

import (
	"reflect"
	"unicode/utf8"
)

// A comparison sets a value that marshals itself beside its decoded copy, unexported fields included. It has the
// references that it has followed, so that cycles end.
//
// It does not enter what the copy lacks or shares with the original. That is not stored, and may be a cache or a
// registry that other goroutines modify.
type comparison map[reference]bool

// reference identifies a pointer, a map or a slice.
type reference struct {
	typ     reflect.Type
	address uintptr
	length  int
}

// losesText reports whether original has text that is not UTF-8, for which decoded has something else. It is false
// for equal values. decoded is the zero Value for an element that is missing from its map or slice.
func (c comparison) losesText(original, decoded reflect.Value) bool {
	if decoded.IsValid() && decoded.Type() != original.Type() { // They are what two interfaces hold.
		decoded = reflect.Value{}
	}
	if original.IsZero() || decoded.IsValid() && decoded.IsZero() || !c.enter(original, decoded) {
		return false
	}

	if text, ok := textOf(original); ok {
		other, _ := textOf(decoded)
		return !utf8.ValidString(text) && text != other
	}

	switch original.Kind() {
	case reflect.Pointer, reflect.Interface:
		return c.losesText(original.Elem(), partOf(decoded, reflect.Value.Elem))
	case reflect.Struct:
		return c.losesTextInFields(original, decoded)
	case reflect.Slice, reflect.Array:
		return c.losesTextInElements(original, decoded)
	case reflect.Map:
		return c.losesTextInEntries(original, decoded)
	}
	return false
}

// enter reports whether original has to be compared. It is false for a reference that is shared or was followed before.
func (c comparison) enter(original, decoded reflect.Value) bool {
	kind := original.Kind()
	if kind != reflect.Pointer && kind != reflect.Map && kind != reflect.Slice {
		return true
	}

	ref := reference{typ: original.Type(), address: original.Pointer()}
	if kind == reflect.Slice {
		ref.length = original.Len()
	}
	if c[ref] || decoded.IsValid() && decoded.Pointer() == ref.address {
		return false
	}
	c[ref] = true
	return true
}

func (c comparison) losesTextInFields(original, decoded reflect.Value) bool {
	for i := range original.NumField() {
		field := partOf(decoded, func(v reflect.Value) reflect.Value { return v.Field(i) })
		if c.losesText(original.Field(i), field) {
			return true
		}
	}
	return false
}

func (c comparison) losesTextInElements(original, decoded reflect.Value) bool {
	for i := range original.Len() {
		var element reflect.Value
		if decoded.IsValid() && i < decoded.Len() {
			element = decoded.Index(i)
		}
		if c.losesText(original.Index(i), element) {
			return true
		}
	}
	return false
}

func (c comparison) losesTextInEntries(original, decoded reflect.Value) bool {
	for key, value := range original.Seq2() {
		element := partOf(decoded, func(v reflect.Value) reflect.Value { return v.MapIndex(key) })
		if !element.IsValid() && c.losesText(key, reflect.Value{}) || c.losesText(value, element) {
			return true
		}
	}
	return false
}

// partOf returns part(v), or the zero Value if v is that.
func partOf(v reflect.Value, part func(reflect.Value) reflect.Value) reflect.Value {
	if !v.IsValid() {
		return v
	}
	return part(v)
}

// textOf returns the contents of a string, or of a slice or an array of bytes.
func textOf(v reflect.Value) (text string, ok bool) {
	switch kind := v.Kind(); {
	case kind == reflect.String:
		return v.String(), true
	case kind != reflect.Slice && kind != reflect.Array, v.Type().Elem().Kind() != reflect.Uint8:
		return "", false
	}

	contents := make([]byte, v.Len()) // Value.Bytes cannot take an array without an address.
	for i := range contents {
		contents[i] = byte(v.Index(i).Uint())
	}
	return string(contents), true
}
