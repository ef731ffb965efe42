package jsonvalue

import (
	"encoding"
	"encoding/json"
	"reflect"
	"slices"
)

// A Method is a way in which a type writes itself. If a type has several, encoding/json calls the greatest.
type Method int

// The methods, in rising order of precedence. AppendText and MarshalJSONTo are called only if [V2] is set.
const (
	NoMethod Method = iota
	MarshalText
	AppendText
	MarshalJSON
	MarshalJSONTo
)

// The interfaces of the methods by which a type writes and reads itself. Those that this build does not call are nil.
var (
	marshalers = []reflect.Type{
		MarshalText:   reflect.TypeFor[encoding.TextMarshaler](),
		AppendText:    ifV2(reflect.TypeFor[encoding.TextAppender]()),
		MarshalJSON:   reflect.TypeFor[json.Marshaler](),
		MarshalJSONTo: marshalerTo,
	}
	unmarshalers = []reflect.Type{reflect.TypeFor[encoding.TextUnmarshaler](), reflect.TypeFor[json.Unmarshaler](), unmarshalerFrom}

	// hooks are the methods by which a type changes its encoding or decoding.
	hooks = slices.Concat(marshalers, unmarshalers)
)

func ifV2(t reflect.Type) reflect.Type {
	if !V2 {
		return nil
	}
	return t
}

// In reports whether m is in the method set of t, and is one that the encoding/json of this build calls.
func (m Method) In(t reflect.Type) bool { return marshalers[m] != nil && t.Implements(marshalers[m]) }

// MethodOf returns the method by which encoding/json writes a t. Methods with a pointer receiver count only if the value
// is addressable, which the values of a map are not.
func MethodOf(t reflect.Type, addressable bool) Method {
	if addressable && t.Kind() != reflect.Pointer {
		t = reflect.PointerTo(t)
	}
	if t.Kind() == reflect.Interface || t.NumMethod() == 0 {
		return NoMethod
	}

	for m := MarshalJSONTo; m > NoMethod; m-- {
		if m.In(t) {
			return m
		}
	}
	return NoMethod
}

// KeyMethodOf is [MethodOf] for the keys of a map. They are written only as text, and strings always as they are.
func KeyMethodOf(t reflect.Type) Method {
	switch {
	case t.Kind() == reflect.String:
		return NoMethod
	case AppendText.In(t):
		return AppendText
	case MarshalText.In(t):
		return MarshalText
	}
	return NoMethod
}

// Unmarshals reports whether encoding/json calls a method to read a t.
func Unmarshals(t reflect.Type) bool { return hasAny(t, unmarshalers) }

// hasAny reports whether a pointer to t implements one of the interfaces.
func hasAny(t reflect.Type, interfaces []reflect.Type) bool {
	pointer := reflect.PointerTo(t)
	return slices.ContainsFunc(interfaces, func(i reflect.Type) bool { return i != nil && pointer.Implements(i) })
}
