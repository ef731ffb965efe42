// Package snapshot records a user's value, so that it can be printed and compared after the value has changed.
//
// reflect.DeepEqual is too strict for values that pass through JSON, and their JSON hides the fields that get lost.
// Snapshots ignore only these differences:
//
//   - nil or empty, and the sign of a zero;
//   - the zone and the monotonic reading of a time;
//   - the type of what an any holds;
//   - unexported fields with the tag `json:"-"`;
//   - in a type that marshals itself, whatever is neither an exported field nor in its JSON, and the order of that JSON.
package snapshot

import (
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/goferry/goferry/internal/pipeline/jsonvalue"
)

// Value is a value as it was at one moment.
type Value struct{ text, canonical string }

// Of returns a snapshot of v.
func Of[T any](v T) Value {
	p := printer{canonical: true}
	return Value{text: Text(v), canonical: p.print(reflect.ValueOf(&v).Elem())}
}

// Text returns v on one line, much as %+v does. It follows pointers, and quotes strings.
func Text[T any](v T) string { return printer{}.print(reflect.ValueOf(&v).Elem()) }

// Equal reports whether two values are the same, apart from what the package ignores.
func (v Value) Equal(other Value) bool { return v.canonical == other.canonical }

// String returns the [Text] of the value.
func (v Value) String() string { return v.text }

const empty = "nil"

type printer struct {
	canonical bool        // Equal values must get the same text.
	within    []reference // The references that lead to the value, so that cycles end.
}

type reference struct {
	typ     reflect.Type
	address uintptr
}

func (p printer) print(v reflect.Value) string {
	v = accessible(v)
	kind := v.Kind()

	if kind == reflect.Pointer || kind == reflect.Map || kind == reflect.Slice {
		ref := reference{v.Type(), v.Pointer()}
		if slices.Contains(p.within, ref) {
			return "(cycle)"
		}
		p.within = append(p.within, ref)
	}

	switch {
	case (kind == reflect.Pointer || kind == reflect.Interface) && v.IsNil():
		return empty
	case (kind == reflect.Map || kind == reflect.Slice) && v.Len() == 0 && p.canonical:
		return empty
	case kind == reflect.Pointer:
		return p.print(v.Elem())
	case kind == reflect.Interface:
		return p.held(v)
	case v.Type() == reflect.TypeFor[time.Time]():
		return p.time(v.Interface().(time.Time))
	case jsonvalue.MethodOf(v.Type(), true) != jsonvalue.NoMethod:
		return p.marshaler(v)
	}
	return p.plain(v)
}

// accessible returns v with an address, and with methods that can be called even if v is an unexported field.
func accessible(v reflect.Value) reflect.Value {
	if v.CanAddr() {
		return reflect.NewAt(v.Type(), v.Addr().UnsafePointer()).Elem()
	}

	copied := reflect.New(v.Type()).Elem()
	copied.Set(v)
	return copied
}

func (p printer) plain(v reflect.Value) string {
	var parts []string

	switch v.Kind() {
	case reflect.Struct:
		return p.fields(v, func(f reflect.StructField) bool { return f.IsExported() || f.Tag.Get("json") != "-" })

	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			parts = append(parts, p.print(v.Index(i)))
		}
		return "[" + strings.Join(parts, " ") + "]"

	case reflect.Map:
		for key, element := range v.Seq2() {
			parts = append(parts, p.print(key)+":"+p.print(element))
		}
		slices.Sort(parts)
		return "map[" + strings.Join(parts, " ") + "]"

	case reflect.String:
		return strconv.Quote(v.String())
	}
	return p.scalar(v)
}

func (p printer) scalar(v reflect.Value) string {
	switch {
	case !p.canonical:
		return fmt.Sprint(v)
	case v.CanFloat() && v.Float() == 0:
		return "0"
	}
	return fmt.Sprintf("%#v", v) // A String method may round.
}

func (p printer) fields(v reflect.Value, counts func(reflect.StructField) bool) string {
	var parts []string
	for field, value := range v.Fields() {
		if counts(field) {
			parts = append(parts, field.Name+":"+p.print(value))
		}
	}
	return "{" + strings.Join(parts, " ") + "}"
}

func (p printer) time(t time.Time) string {
	if p.canonical {
		t = t.UTC()
	}
	return t.Format(time.RFC3339Nano)
}

// held prints what an interface holds.
func (p printer) held(v reflect.Value) string {
	if p.canonical && v.NumMethod() == 0 {
		if encoded, err := marshal(v); err == nil {
			return canonicalJSON(encoded, keepOrder)
		}
	}
	return fmt.Sprintf("%v(%s)", v.Elem().Type(), p.print(v.Elem()))
}

// marshaler prints the JSON of a type that marshals itself, and its exported fields, which that JSON may omit.
func (p printer) marshaler(v reflect.Value) string {
	encoded, err := marshal(v)
	if err != nil {
		return p.plain(v)
	}

	text := string(encoded)
	if p.canonical {
		text = canonicalJSON(encoded, slices.Sort) // A set may write its elements in any order.
	}

	if v.Kind() == reflect.Struct {
		if fields := p.fields(v, reflect.StructField.IsExported); fields != "{}" {
			return fields + " as " + text
		}
	}
	return text
}
