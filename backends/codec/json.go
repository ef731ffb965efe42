package codec

import (
	"bytes"
	"encoding"
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"

	"github.com/goferry/goferry/internal/pipeline/jsonvalue"
)

// JSON returns a codec that stores a T as encoding/json writes it. It refuses types and values that
// would not be read back as they were.
//
// JSON panics, and names the field, if something in T would get lost or could not be read again: an
// unexported field, two fields with the same name, a function, an interface with methods. Types
// with methods of their own for JSON or text, as time.Time and big.Int have them, are not looked
// into, unless such a type also has a method ForJSON() any that returns what it hands to
// encoding/json, as fold.Recent has. A field with the tag `json:"-"` is left out on purpose.
//
// Encode returns an error for text that is not UTF-8, which encoding/json would replace; for floats
// that are infinite or not a number; and for an any that holds a value of a type which JSON
// refuses. What an any holds is read back as encoding/json decodes it, numbers as float64, for
// example, so Encode also rejects a number in an any that would lose digits, such as 1<<53 + 1.
// It also rejects cycles, and nesting beyond the 10,000 levels that encoding/json decodes.
// Decode returns an error for unknown fields, and for anything that follows the value.
func JSON[T any]() Codec[T, []byte] {
	return typed[T](marshalerOf(reflect.TypeFor[T]()), unmarshal)
}

func typed[T any](marshal func(pointer any) ([]byte, error), unmarshal func(stored []byte, pointer any) error) Codec[T, []byte] {
	return Codec[T, []byte]{
		Encode: func(v T) ([]byte, error) { return marshal(&v) },
		Decode: func(stored []byte) (v T, err error) {
			err = unmarshal(stored, &v)
			return v, err
		},
	}
}

// marshalerOf checks t and returns its encoder. That takes a pointer, so that methods with a
// pointer receiver count, in the fields of t too.
func marshalerOf(t reflect.Type) func(pointer any) ([]byte, error) {
	shape := newShape()
	if err := shape.check(place{t, true}, t.String()); err != nil {
		panic("codec: JSON: " + err.Error())
	}
	return func(pointer any) ([]byte, error) {
		if shape.dynamic {
			value := reflect.ValueOf(pointer).Elem()
			err := jsonvalue.CheckBounds(value, math.MaxInt) // A cycle would overflow the stack of checkHeld.
			if err == nil {
				err = checkHeld(value, t.String())
			}
			if err != nil {
				return nil, fmt.Errorf("codec: JSON: %w", err)
			}
		}
		stored, err := json.Marshal(pointer)
		switch {
		case err != nil:
			return nil, fmt.Errorf("codec: a %v: %w", t, err)
		case jsonvalue.Deeper(stored, jsonvalue.MaxDepth):
			return nil, fmt.Errorf("codec: a %v: %w", t, jsonvalue.ErrTooDeep)
		case hasReplacement(stored) && !roundTrips(t, stored):
			return nil, fmt.Errorf("codec: a %v: text in it is not UTF-8", t)
		}
		return stored, nil
	}
}

// replacement is what encoding/json writes for bytes that are not UTF-8. If the text holds the
// character U+FFFD itself, encoding/json writes that without escaping it.
var replacement = []byte(`\ufffd`)

// hasReplacement reports whether stored holds a replacement. It skips those whose backslash belongs
// to an escaped backslash: they are text that looks like a replacement.
func hasReplacement(stored []byte) bool {
	for {
		at := bytes.Index(stored, replacement)
		if at < 0 {
			return false
		}
		before := stored[:at]
		if (len(before)-len(bytes.TrimRight(before, `\`)))%2 == 0 {
			return true
		}
		stored = stored[at+1:]
	}
}

// roundTrips reports whether a t that is decoded from stored is encoded as stored again. If so, the
// replacement in stored was in the value, as it may be in a json.RawMessage. A string would hold
// the character instead, which is written without an escape.
func roundTrips(t reflect.Type, stored []byte) bool {
	pointer := reflect.New(t).Interface()
	if unmarshal(stored, pointer) != nil {
		return false
	}
	again, err := json.Marshal(pointer)
	return err == nil && bytes.Equal(again, stored)
}

// shape looks in a type for what encoding/json would lose.
type shape struct {
	seen    map[place]bool
	dynamic bool // There is an any, whose types are seen only when it is encoded.
}

// place is a type, and whether its value has an address. If it has none, as the values of a map,
// encoding/json does not call methods with a pointer receiver.
type place struct {
	reflect.Type
	addressable bool
}

func newShape() *shape { return &shape{seen: map[place]bool{}} }

func (s *shape) check(at place, path string) error {
	if s.seen[at] {
		return nil
	}
	s.seen[at] = true
	if at.Kind() != reflect.Pointer && at.marshals() {
		if err := checkMarshaler(at.Type, path); err != nil {
			return err
		}
		if parts, ok := partsOf(reflect.Zero(at.Type)); ok {
			return s.check(place{parts.Type(), false}, path)
		}
		return nil
	}
	if at.Kind() != reflect.Pointer && (place{at.Type, true}).marshals() {
		return fmt.Errorf("%s is a %v, which encoding/json would write without its methods there: use a pointer", path, at.Type)
	}
	switch at.Kind() {
	case reflect.Struct:
		return s.checkFields(at, path, map[string]string{})
	case reflect.Pointer, reflect.Slice:
		return s.check(place{at.Elem(), true}, path)
	case reflect.Array:
		return s.check(place{at.Elem(), at.addressable}, path)
	case reflect.Map:
		if key := at.Key(); !isMapKey(key) {
			return fmt.Errorf("%s has keys of type %v, which encoding/json cannot write", path, key)
		}
		return s.check(place{at.Elem(), false}, path)
	case reflect.Interface:
		if at.NumMethod() > 0 {
			return fmt.Errorf("%s is a %v, an interface, which encoding/json cannot read", path, at.Type)
		}
		s.dynamic = true
	case reflect.Chan, reflect.Func, reflect.Complex64, reflect.Complex128, reflect.UnsafePointer:
		return fmt.Errorf("%s is a %v, which encoding/json cannot write", path, at.Type)
	}
	return nil
}

// checkFields checks the fields of a struct, and then those of the structs that it embeds, which
// encoding/json writes as fields of the outer struct. names maps the names in JSON that are taken
// to their fields.
func (s *shape) checkFields(at place, path string, names map[string]string) error {
	var embedded []reflect.StructField
	for _, f := range kept(at.Type) {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		field := path + "." + f.Name
		switch {
		case f.Anonymous && name == "" && embeddedStruct(f) != nil:
			embedded = append(embedded, f)
			continue
		case !f.IsExported() && strings.HasPrefix(f.Type.PkgPath(), "google.golang.org/protobuf/"):
			return fmt.Errorf("%s is a protobuf message: wrap it in a type whose MarshalJSON and UnmarshalJSON call protojson", path)
		case !f.IsExported():
			return fmt.Errorf("%s is unexported, and encoding/json would leave it out", field)
		case name == "":
			name = f.Name
		}
		if other, taken := names[name]; taken {
			return fmt.Errorf("%s and %s are both %q in JSON, and encoding/json would leave one out", other, field, name)
		}
		names[name] = field
		if err := s.check(place{f.Type, at.addressable}, field); err != nil {
			return err
		}
	}
	for _, f := range embedded {
		inner := place{embeddedStruct(f), at.addressable || f.Type.Kind() == reflect.Pointer}
		if err := s.checkFields(inner, path+"."+f.Name, names); err != nil {
			return err
		}
	}
	return nil
}

// kept returns the fields of a struct that are not left out on purpose.
func kept(t reflect.Type) []reflect.StructField {
	return slices.DeleteFunc(reflect.VisibleFields(t), func(f reflect.StructField) bool {
		return len(f.Index) > 1 || f.Tag.Get("json") == "-"
	})
}

// embeddedStruct returns the struct type that f embeds, or nil if encoding/json does not treat its
// fields as those of the outer struct. It returns nil for a pointer to an unexported type, because
// encoding/json cannot set that.
func embeddedStruct(f reflect.StructField) reflect.Type {
	switch t := f.Type; {
	case t.Kind() == reflect.Struct:
		return t
	case t.Kind() == reflect.Pointer && t.Elem().Kind() == reflect.Struct && f.IsExported():
		return t.Elem()
	}
	return nil
}

var (
	marshalers   = []reflect.Type{reflect.TypeFor[json.Marshaler](), reflect.TypeFor[encoding.TextMarshaler]()}
	unmarshalers = []reflect.Type{reflect.TypeFor[json.Unmarshaler](), reflect.TypeFor[encoding.TextUnmarshaler]()}
)

// marshals reports whether encoding/json calls a method of the type to write it.
func (p place) marshals() bool {
	return p.Kind() != reflect.Interface &&
		(slices.ContainsFunc(marshalers, p.Implements) || p.addressable && slices.ContainsFunc(marshalers, reflect.PointerTo(p.Type).Implements))
}

// checkMarshaler returns an error for a type that cannot read what it writes. It also does for a
// struct that embeds a type with such methods, because these may write the embedded value in place
// of the whole struct, and leave out its other fields.
func checkMarshaler(t reflect.Type, path string) error {
	if !slices.ContainsFunc(unmarshalers, reflect.PointerTo(t).Implements) {
		return fmt.Errorf("%s is a %v, which marshals itself and does not unmarshal itself", path, t)
	}
	if t.Kind() != reflect.Struct || t.NumField() == 1 {
		return nil
	}
	for _, f := range kept(t) {
		if f.Anonymous && (place{f.Type, true}).marshals() {
			return fmt.Errorf("%s embeds %v, whose methods may write it in place of all fields: give that field a name", path, f.Type)
		}
	}
	return nil
}

func isMapKey(t reflect.Type) bool {
	return t.Kind() == reflect.String || t.Kind() >= reflect.Int && t.Kind() <= reflect.Uintptr ||
		t.Implements(marshalers[1]) && reflect.PointerTo(t).Implements(unmarshalers[1])
}

// partsOf returns what a value that marshals itself hands to encoding/json, if it says so.
func partsOf(v reflect.Value) (parts reflect.Value, ok bool) {
	m, ok := v.Interface().(interface{ ForJSON() any })
	if !ok {
		return v, false
	}
	return reflect.ValueOf(m.ForJSON()), true
}

// checkHeld checks the types of the values that interfaces in v hold.
func checkHeld(v reflect.Value, path string) error {
	if (place{v.Type(), v.CanAddr()}).marshals() {
		if parts, ok := partsOf(v); ok {
			return checkHeld(parts, path)
		}
		return nil
	}
	switch v.Kind() {
	case reflect.Interface, reflect.Pointer:
		if v.IsNil() {
			return nil
		}
		held := v.Elem()
		if v.Kind() == reflect.Interface {
			if err := newShape().check(place{held.Type(), false}, path); err != nil {
				return err
			}
			if err := checkNumbers(held.Interface(), path); err != nil {
				return err
			}
		}
		return checkHeld(held, path)
	case reflect.Struct:
		for _, f := range kept(v.Type()) {
			if err := checkHeld(v.FieldByIndex(f.Index), path+"."+f.Name); err != nil {
				return err
			}
		}
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			if err := checkHeld(v.Index(i), path); err != nil {
				return err
			}
		}
	case reflect.Map:
		for _, held := range v.Seq2() {
			if err := checkHeld(held, path); err != nil {
				return err
			}
		}
	}
	return nil
}
