// Package jsonvalue predicts what encoding/json does with a value without encoding it: which methods
// and names it uses, whether the value is too large or too deep, and whether it would be decoded unchanged.
//
// encoding/json has two implementations, and [V2] tells which one this build has. They write the same bytes for
// ordinary types. The newer one calls more methods, reads tags differently, and replaces invalid text without a trace.
package jsonvalue

import "reflect"

// MaxDepth is the deepest nesting of objects and arrays that encoding/json decodes. Its encoder has
// that limit only if [V2] is set.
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

func isScalar(kind reflect.Kind) bool { return kind >= reflect.Bool && kind <= reflect.Float64 }
