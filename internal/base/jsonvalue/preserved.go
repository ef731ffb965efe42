package jsonvalue

import (
	"cmp"
	"encoding/json"
	"math"
	"reflect"
	"regexp"
	"slices"
	"time"

	"github.com/goferry/goferry/internal/base/deepcopy"
)

// AlwaysPreserved reports whether every value of t that codec.JSON encodes is decoded unchanged.
func AlwaysPreserved(t reflect.Type) bool { return compiler{}.compile(t, true) == nil }

// Preserved returns a function that reports whether a value of t is certain to be decoded unchanged if
// codec.JSON encodes it. Memory that the value refers to twice counts as a change, because decoding
// makes two copies of it. The function skips the parts of t that are always preserved, such as the
// elements of a map[string]int.
func Preserved(t reflect.Type) func(value any) bool {
	preserved := compiler{}.compile(t, true)
	if preserved == nil {
		return func(any) bool { return true }
	}
	return func(value any) bool {
		var w walk
		return preserved(&w, reflect.ValueOf(value)) && w.disjoint()
	}
}

// A check reports whether a value is preserved. A nil check means that every value of the type is.
type check func(w *walk, v reflect.Value) bool

// never is the check of a type whose values are never certain to be preserved.
func never(*walk, reflect.Value) bool { return false }

// isZero is the check of a field that is preserved only if it has its zero value.
func isZero(_ *walk, v reflect.Value) bool { return v.IsZero() }

// walk is the state of the check of one value.
type walk struct {
	depth int    // the references on the path to the current part of the value
	spans []span // the memory behind the references seen so far
}

// span is a range of addresses, without its end.
type span struct{ start, end uintptr }

// follow records the size bytes that the reference v points to, and checks them unless inside is nil.
func (w *walk) follow(v reflect.Value, size uintptr, inside check) bool {
	if size > 0 {
		w.spans = append(w.spans, span{v.Pointer(), v.Pointer() + size})

		// Shared memory can make the walk practically endless, so look for it whenever the number of spans has doubled.
		n := len(w.spans)
		isPowerOfTwo := n&(n-1) == 0
		if n >= 1024 && isPowerOfTwo && !w.disjoint() {
			return false
		}
	}

	w.depth++
	ok := inside == nil || w.depth <= MaxDepth && inside(w, v)
	w.depth--
	return ok
}

// disjoint reports whether no two references seen so far share memory. It sorts w.spans.
func (w *walk) disjoint() bool {
	slices.SortFunc(w.spans, func(a, b span) int { return cmp.Compare(a.start, b.start) })
	for i := 1; i < len(w.spans); i++ {
		if w.spans[i].start < w.spans[i-1].end {
			return false
		}
	}
	return true
}

// compiler builds the check of a type. It maps each reference type to the check of what that type points to. The entry
// is made before the check is built, which ends the recursion for a recursive type.
type compiler map[reflect.Type]*check

// compile returns the check for t. addressable says whether encoding/json calls methods with a pointer receiver.
func (c compiler) compile(t reflect.Type, addressable bool) check {
	switch kind := t.Kind(); {
	case t == reflect.TypeFor[time.Time]():
		return isPlainTime
	case t == reflect.TypeFor[json.Number](), MethodOf(t, addressable) != MethodOf(t, true): // decodesEqual takes an address.
		return never
	case hasAny(t, hooks):
		if !deepcopy.IsFlat(t) || kind == reflect.Float32 || kind == reflect.Float64 { // Equality would miss aliases and signs.
			return never
		}
		return decodesEqual
	case isScalar(kind), kind == reflect.String:
		return nil
	case kind == reflect.Struct:
		return c.compileStruct(t, addressable)
	case kind == reflect.Array:
		return elements(c.compile(t.Elem(), addressable))
	case kind == reflect.Interface:
		return c.compileInterface()
	case kind == reflect.Pointer, kind == reflect.Slice, kind == reflect.Map:
		return c.compileReference(t)
	}
	return never
}

// isPlainTime accepts UTC without a monotonic reading. JSON keeps only the offset of other zones.
func isPlainTime(_ *walk, v reflect.Value) bool {
	t, _ := reflect.TypeAssert[time.Time](v)
	return t == t.Round(0).UTC()
}

// decodesEqual checks a flat value with its own marshalling methods, such as an enum or a UUID, by encoding and
// decoding it. That costs less than encoding everything around it. A value that is encoded as null fails, because a
// pointer to it would be decoded as nil.
func decodesEqual(_ *walk, v reflect.Value) bool {
	if !v.CanInterface() {
		return false
	}

	original := reflect.New(v.Type())
	original.Elem().Set(v)
	data, err := json.Marshal(original.Interface())
	if err != nil || string(data) == "null" {
		return false
	}

	decoded := reflect.New(v.Type()).Interface()
	err = json.Unmarshal(data, decoded)
	return err == nil && reflect.DeepEqual(decoded, original.Interface())
}

// plainTag matches the json tags whose effect is known here: a name, omitempty and omitzero.
var plainTag = regexp.MustCompile(`^[\w.-]*(,omitempty|,omitzero)*$`)

// compileStruct returns the check of a struct.
func (c compiler) compileStruct(t reflect.Type, addressable bool) check {
	return fields(t, func(field reflect.StructField) check {
		switch tag := field.Tag.Get("json"); {
		case tag == "-", field.Anonymous && field.Type.Kind() == reflect.Pointer:
			return isZero
		case !plainTag.MatchString(tag):
			return never
		case Embedded(field) != nil: // Its methods are not called.
			return c.compileStruct(field.Type, addressable)
		}
		return c.compileField(field, addressable)
	})
}

// fields returns a check of the struct t that visits only the fields for which checkOf returns one.
func fields(t reflect.Type, checkOf func(reflect.StructField) check) check {
	var indexes []int
	var checks []check
	for field := range t.Fields() {
		if preserved := checkOf(field); preserved != nil {
			indexes = append(indexes, field.Index[0])
			checks = append(checks, preserved)
		}
	}

	if checks == nil {
		return nil
	}
	return func(w *walk, v reflect.Value) bool {
		for i, preserved := range checks {
			if !preserved(w, v.Field(indexes[i])) {
				return false
			}
		}
		return true
	}
}

// compileField returns the check of a field. A value that is omitted is decoded as the zero value.
func (c compiler) compileField(field reflect.StructField, addressable bool) check {
	written := c.compile(field.Type, addressable)
	omits := Omission(field)
	if omits == nil {
		return written
	}

	unsigned := compileSigns(field.Type)
	if written == nil && unsigned == nil && !hasIsZero(field.Type) {
		return nil
	}
	return func(w *walk, v reflect.Value) bool {
		if omits(v) {
			return v.IsZero() && (unsigned == nil || unsigned(w, v))
		}
		return written == nil || written(w, v)
	}
}

// compileSigns returns the check that a zero value of t has no float with a sign. reflect counts -0 as zero.
func compileSigns(t reflect.Type) check {
	switch t.Kind() {
	case reflect.Float32, reflect.Float64:
		return func(_ *walk, v reflect.Value) bool { return !math.Signbit(v.Float()) }
	case reflect.Array:
		return elements(compileSigns(t.Elem()))
	case reflect.Struct:
		return fields(t, func(field reflect.StructField) check { return compileSigns(field.Type) })
	}
	return nil
}

// compileInterface returns the check of an interface, which must hold one of the types that decoding puts there.
func (c compiler) compileInterface() check {
	object := c.compileReference(reflect.TypeFor[map[string]any]())
	array := c.compileReference(reflect.TypeFor[[]any]())
	return func(w *walk, v reflect.Value) bool {
		switch held := v.Interface().(type) {
		case nil, bool, float64, string:
			return true
		case map[string]any:
			return held != nil && object(w, v.Elem())
		case []any:
			return held != nil && array(w, v.Elem())
		}
		return false
	}
}

// compileReference returns the check of a pointer, a slice or a map.
func (c compiler) compileReference(t reflect.Type) check {
	inside, compiled := c[t]
	if !compiled {
		inside = new(check)
		c[t] = inside
		*inside = c.compileTarget(t)
	}

	size := t.Elem().Size()
	return func(w *walk, v reflect.Value) bool {
		switch kind := v.Kind(); {
		case v.IsNil():
			return true
		case kind == reflect.Pointer:
			return !isNull(v.Elem()) && w.follow(v, size, *inside)
		case kind == reflect.Slice:
			return w.follow(v, size*uintptr(v.Cap()), *inside)
		}
		return w.follow(v, 1, *inside)
	}
}

// isNull reports whether v is encoded as null, which would make a pointer to it nil.
func isNull(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Map, reflect.Interface:
		return v.IsNil()
	}
	return false
}

// compileTarget returns the check of what a reference of type t points to. That check is called with the reference
// itself.
func (c compiler) compileTarget(t reflect.Type) check {
	element := c.compile(t.Elem(), t.Kind() != reflect.Map)
	switch {
	case t.Kind() == reflect.Map && c.compile(t.Key(), false) != nil:
		return func(_ *walk, v reflect.Value) bool { return v.Len() == 0 }
	case element == nil:
		return nil
	case t.Kind() == reflect.Pointer:
		return func(w *walk, v reflect.Value) bool { return element(w, v.Elem()) }
	case t.Kind() == reflect.Slice:
		return elements(element)
	}

	return func(w *walk, v reflect.Value) bool {
		value := reflect.New(t.Elem()).Elem()
		for entries := v.MapRange(); entries.Next(); {
			value.SetIterValue(entries)
			if !element(w, value) {
				return false
			}
		}
		return true
	}
}

// elements returns the check of an array or a slice.
func elements(element check) check {
	if element == nil {
		return nil
	}
	return func(w *walk, v reflect.Value) bool {
		for i := range v.Len() {
			if !element(w, v.Index(i)) {
				return false
			}
		}
		return true
	}
}
