package codec

import (
	"bytes"
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/goferry/goferry/internal/base/jsonvalue"
)

// This file has the rules for types that marshal themselves. Their methods are trusted, unless encoding/json would
// call one that the type's author is unlikely to have meant for it.

// method returns the method that encoding/json calls to write the type.
func (p place) method() jsonvalue.Method { return jsonvalue.MethodOf(p.Type, p.addressable) }

// marshals reports whether encoding/json calls a method of the type to write it.
func (p place) marshals() bool { return p.method() != jsonvalue.NoMethod }

// marshalsInEveryRelease reports whether t or its pointer has MarshalJSON or MarshalText.
func marshalsInEveryRelease(t reflect.Type) bool {
	if t.Kind() != reflect.Pointer {
		t = reflect.PointerTo(t)
	}
	return jsonvalue.MarshalJSON.In(t) || jsonvalue.MarshalText.In(t)
}

// needsAddress reports whether a t must be written by a method of its pointer. An AppendText does not
// count, because a type may have that for other purposes.
func needsAddress(t reflect.Type) bool {
	return marshalsInEveryRelease(t) || jsonvalue.MarshalJSONTo.In(reflect.PointerTo(t)) && jsonvalue.Unmarshals(t)
}

// isVerbatim reports whether t is a type of the standard library whose methods never replace text.
func isVerbatim(t reflect.Type) bool {
	return t == reflect.TypeFor[time.Time]() || t == reflect.TypeFor[json.Number]() || t == reflect.TypeFor[json.RawMessage]()
}

// quotesByHand reports whether the type is a string whose MarshalJSON just puts it between quotes. Bytes that are not
// UTF-8 then reach the JSON, and are replaced only when it is read. Searching all JSON for them would cost up to a third
// more time, so the method is tried once. From Go 1.27 on, jsonvalue.Marshal finds them at no cost.
func quotesByHand(at place) bool {
	if jsonvalue.V2 || at.Kind() != reflect.String || at.method() != jsonvalue.MarshalJSON {
		return false
	}
	defer func() { _ = recover() }() // The method may take only certain strings.

	invalid := reflect.New(at.Type)
	invalid.Elem().SetString("\xff")
	text, _ := json.Marshal(invalid.Interface())
	return !utf8.Valid(text)
}

// checkMarshaler returns an error for a type that cannot read what it writes. It also does for a
// struct that embeds a type with such methods, because these may write the embedded value in place
// of the whole struct, and leave out its other fields.
func checkMarshaler(at place, path string) error {
	if at.Kind() == reflect.Struct && at.NumField() > 1 {
		if err := checkPromoted(at, path); err != nil {
			return err
		}
	}
	if !jsonvalue.Unmarshals(at.Type) && !appendsUnasked(at.Type, at.method()) {
		return fmt.Errorf("%s is a %v, which marshals itself and does not unmarshal itself", path, at.Type)
	}
	return nil
}

// checkPromoted returns an error if the method that writes a struct may be that of an embedded field.
func checkPromoted(at place, path string) error {
	fields := kept(at.Type)
	for _, f := range fields {
		if f.Anonymous && marshalsInEveryRelease(f.Type) {
			return fmt.Errorf("%s embeds %v, whose methods may write it in place of all fields: give that field a name", path, f.Type)
		}
	}

	// A struct with the newer methods may have been stored before encoding/json called them, so suspicion is not enough.
	method := at.method()
	if method != jsonvalue.MarshalJSONTo && method != jsonvalue.AppendText {
		return nil
	}
	for f := range at.Fields() {
		lost := slices.IndexFunc(fields, func(other reflect.StructField) bool { return other.Name != f.Name })
		if f.Anonymous && lost >= 0 && jsonvalue.MethodOf(f.Type, true) == method && !writesDifferently(at.Type, f) {
			return fmt.Errorf("%s embeds %v, whose methods would write it and leave out %s.%s: give the embedded field a name",
				path, f.Type, path, fields[lost].Name)
		}
	}
	return nil
}

// writesDifferently reports whether an empty struct of type t has other JSON than its embedded field. Reflection
// cannot tell whether a method is the struct's own or that of the field, but a difference shows that it is its own.
func writesDifferently(t reflect.Type, embedded reflect.StructField) bool {
	defer func() { _ = recover() }() // A method may not work on a zero value, which proves nothing.

	outer := reflect.New(t)
	inner := reflect.New(embedded.Type)
	if embedded.Type.Kind() == reflect.Pointer {
		inner = reflect.New(embedded.Type.Elem())
		outer.Elem().FieldByIndex(embedded.Index).Set(inner)
	}

	outerText, _ := json.Marshal(outer.Interface()) // If only one of the two fails, they differ.
	innerText, _ := json.Marshal(inner.Interface())
	return !bytes.Equal(outerText, innerText)
}

// appendsUnasked reports whether method is an AppendText that the reading of t may not be made for. That is so for a
// string that is read as it is, and for a struct whose own MarshalText the AppendText of an embedded field may override.
func appendsUnasked(t reflect.Type, method jsonvalue.Method) bool {
	if method != jsonvalue.AppendText {
		return false
	}
	if t.Kind() != reflect.Struct {
		return t.Kind() == reflect.String && !jsonvalue.Unmarshals(t) && !marshalsInEveryRelease(t)
	}

	lendsIt := func(f reflect.StructField) bool {
		return f.Anonymous && (jsonvalue.AppendText.In(f.Type) || jsonvalue.AppendText.In(reflect.PointerTo(f.Type)))
	}
	return marshalsInEveryRelease(t) && jsonvalue.Unmarshals(t) && slices.ContainsFunc(reflect.VisibleFields(t), lendsIt)
}

func isMapKey(t reflect.Type) bool {
	return t.Kind() == reflect.String || isInteger(t) || jsonvalue.KeyMethodOf(t) != jsonvalue.NoMethod && readsText(t)
}

// isDoubtfulKey reports whether a map's key of type t may be read in another way than it is written.
func isDoubtfulKey(t reflect.Type) bool {
	method := jsonvalue.KeyMethodOf(t)
	writesText := method != jsonvalue.NoMethod
	return isInteger(t) && writesText != readsText(t) || appendsUnasked(t, method)
}

func isInteger(t reflect.Type) bool { return t.Kind() >= reflect.Int && t.Kind() <= reflect.Uintptr }

func readsText(t reflect.Type) bool {
	return reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
}
