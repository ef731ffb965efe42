package goferry

import (
	"encoding"
	"encoding/json"
	"reflect"
	"regexp"
	"slices"
)

var (
	// jsonHooks are the methods by which a type changes what encoding/json does.
	jsonHooks = []reflect.Type{
		reflect.TypeFor[json.Marshaler](), reflect.TypeFor[json.Unmarshaler](),
		reflect.TypeFor[encoding.TextMarshaler](), reflect.TypeFor[encoding.TextUnmarshaler](),
		reflect.TypeFor[interface{ IsZero() bool }](),
	}
	plainTag = regexp.MustCompile(`^\w*(,omitempty|,omitzero)*$`)
)

// isLossless reports whether every value of t that its codec encodes is certain to be decoded
// unchanged. Floats are not, because omitempty drops the sign of a zero.
func isLossless(t reflect.Type) bool {
	if t == reflect.TypeFor[json.Number]() || slices.ContainsFunc(jsonHooks, reflect.PointerTo(t).Implements) {
		return false
	}
	if kind := t.Kind(); kind != reflect.Struct {
		return kind == reflect.String || kind >= reflect.Bool && kind <= reflect.Uint64
	}
	for field := range t.Fields() {
		if field.Anonymous || !plainTag.MatchString(field.Tag.Get("json")) || !isLossless(field.Type) {
			return false
		}
	}
	return true
}
