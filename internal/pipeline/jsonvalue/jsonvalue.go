// Package jsonvalue predicts what encoding/json does with a value without encoding it: whether the
// value is too large or too deep, and whether it would be decoded unchanged.
package jsonvalue

import (
	"encoding"
	"encoding/json"
	"reflect"
	"slices"
)

// MaxDepth is the deepest nesting of objects and arrays that encoding/json decodes. Its encoder has
// no such limit.
const MaxDepth = 10_000

// Scan returns the length and the nesting depth of the value at the start of text, which must be
// compact JSON. It validates nothing, and has no depth limit.
func Scan[Text ~string | ~[]byte](text Text) (length, depth int) {
	open := 0 // the objects and arrays that are not closed yet
	quoted := false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '"':
			quoted = !quoted
		case c == '\\':
			i++ // Skip the escaped character.
		case quoted:
			// Brackets and commas in a string mean nothing.
		case c == '{' || c == '[':
			open++
			depth = max(depth, open)
		case open == 0 && (c == ',' || c == '}' || c == ']'):
			return i, depth
		case c == '}' || c == ']':
			open--
		}
	}
	return len(text), depth
}

// Deeper reports whether the compact JSON text is nested more than limit levels deep.
func Deeper[Text ~string | ~[]byte](text Text, limit int) bool {
	if len(text) <= 2*limit { // Each level takes two brackets.
		return false
	}
	_, depth := Scan(text)
	return depth > limit
}

var (
	marshalers = []reflect.Type{reflect.TypeFor[json.Marshaler](), reflect.TypeFor[encoding.TextMarshaler]()}
	zeroers    = []reflect.Type{reflect.TypeFor[interface{ IsZero() bool }]()}
	// hooks are the methods by which a type changes its encoding or decoding.
	hooks = append([]reflect.Type{reflect.TypeFor[json.Unmarshaler](), reflect.TypeFor[encoding.TextUnmarshaler]()}, marshalers...)
)

// hasAny reports whether a pointer to t implements one of the interfaces.
func hasAny(t reflect.Type, interfaces []reflect.Type) bool {
	return slices.ContainsFunc(interfaces, reflect.PointerTo(t).Implements)
}

func isScalar(kind reflect.Kind) bool { return kind >= reflect.Bool && kind <= reflect.Float64 }
