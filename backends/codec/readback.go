package codec

import (
	"bytes"
	"reflect"
	"strings"

	"github.com/goferry/goferry/internal/base/jsonvalue"
)

// This file judges whether a value of a one-sided type is read back. Equality would be too strict, because a healthy
// method may fill in a default or normalize a text.

// isReadBack reports whether v can be decoded, loses no data, and changes at most once.
func isReadBack(v reflect.Value, pos position) bool {
	first, text, again, ok := pos.recode(v)
	if !ok {
		return false
	}

	// A field that the marshal method leaves out is not meant to be stored. But keys that differ only in it would collide.
	if bytes.Equal(text, again) && pos != asKey {
		return true
	}
	if vanishes(v, first) || losesScalar(v, first) || losesOuterFields(v, first) {
		return false
	}

	// Values are compared as well as texts, because a set or a ciphertext is written differently each time.
	second, text, again, ok := pos.recode(first)
	return ok && (bytes.Equal(text, again) || reflect.DeepEqual(first.Interface(), second.Interface()))
}

// keepsText reports whether v has the same JSON after it has been read back.
func keepsText(v reflect.Value, pos position) bool {
	_, text, again, ok := pos.recode(v)
	return ok && bytes.Equal(text, again)
}

// vanishes reports whether v has data and its decoded copy has nothing, as when an enum is written as 2 and its method
// knows only names. Strings and lists are exempt, because their methods often filter them.
func vanishes(v, decoded reflect.Value) bool {
	if !decoded.IsZero() {
		return false
	}

	switch v.Kind() {
	case reflect.String, reflect.Slice, reflect.Map:
		return false
	case reflect.Struct:
		for _, f := range kept(v.Type()) {
			if writesData(f, v) {
				return true
			}
		}
		return false
	}
	return hasData(v)
}

// losesScalar reports whether v is a struct with a number, a bool or a text that has data, and is zero in the decoded copy. The
// method has then forgotten a field, or has passed the JSON to the method of an embedded one and filled in a default.
//
// It skips a field that has methods of its own, which may filter it, and a struct whose marshal method may leave fields out.
func losesScalar(v, decoded reflect.Value) bool {
	at := place{v.Type(), true}
	if at.Kind() != reflect.Struct || at.marshals() {
		return false
	}

	for _, m := range membersOf(at) {
		isScalar := m.Type.Kind() <= reflect.Complex128 || m.Type.Kind() == reflect.String
		if !isScalar || jsonvalue.Unmarshals(m.Type) || (place{m.Type, true}).marshals() {
			continue
		}

		// Each error says that the member is in an embedded struct whose pointer is nil.
		if _, err := v.FieldByIndexErr(m.Index); err != nil || !writesData(m.StructField, v) {
			continue
		}
		if read, err := decoded.FieldByIndexErr(m.Index); err != nil || read.IsZero() {
			return true
		}
	}
	return false
}

// losesOuterFields reports whether v, or a struct that it embeds, seems to be read by the method of an embedded field:
// other fields have data, and none of them is read back. Reflection cannot tell an inherited method from the struct's own.
func losesOuterFields(v, decoded reflect.Value) bool {
	v, decoded = reflect.Indirect(v), reflect.Indirect(decoded)
	if !v.IsValid() || !decoded.IsValid() || !embedsUnmarshaler(v.Type()) {
		return false
	}

	var written, read bool
	for _, f := range kept(v.Type()) {
		field, decodedField := v.FieldByIndex(f.Index), decoded.FieldByIndex(f.Index)
		switch {
		case !lendsUnmarshal(f):
			// A debt counts here, because its loss would be silent, and clamping a struct's only other field is rare.
			written = written || writesData(f, v) || f.IsExported() && isNegative(field)
			read = read || !decodedField.IsZero()
		case decodedField.IsZero(): // Of several embedded fields with a method, only one is read.
			written = written || writesData(f, v)
		case losesOuterFields(field, decodedField):
			return true
		}
	}
	return written && !read
}

// writesData reports whether the field f of the struct v has data, and is one that encoding/json writes.
func writesData(f reflect.StructField, v reflect.Value) bool {
	field := v.FieldByIndex(f.Index)
	if !f.IsExported() {
		return isEmbedded(f) && !field.IsZero()
	}

	omits := jsonvalue.Omission(f)
	return (omits == nil || !omits(field)) && hasData(field)
}

// hasData is false for a zero value, and for those that a healthy method may turn into one: a blank, an empty list, a
// negative number.
func hasData(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.String:
		return strings.TrimSpace(v.String()) != ""
	case reflect.Slice, reflect.Map:
		return v.Len() > 0
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		return v.Int() > 0
	case reflect.Float32, reflect.Float64:
		return v.Float() > 0
	}
	return !v.IsZero()
}

func isNegative(v reflect.Value) bool {
	return v.CanInt() && v.Int() < 0 || v.CanFloat() && v.Float() < 0
}
