package jsonvalue

import (
	"cmp"
	"encoding/json"
	"math"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/goferry/goferry/internal/pipeline/deepcopy"
)

// AlwaysPreserved reports whether every value of t that codec.JSON encodes is decoded unchanged.
func AlwaysPreserved(t reflect.Type) bool { return compiler{}.compile(t, false) == nil }

// Preserved returns a function that reports whether a value of t is certain to be decoded unchanged if
// codec.JSON encodes it. Memory that the value refers to twice counts as a change, because decoding
// makes two copies of it. The function skips the parts of t that are always preserved, such as the
// elements of a map[string]int.
func Preserved(t reflect.Type) func(value any) bool {
	survives := compiler{}.compile(t, false)
	if survives == nil {
		return func(any) bool { return true }
	}
	return func(value any) bool {
		var w walk
		return survives(&w, reflect.ValueOf(value)) && w.disjoint()
	}
}

// A check reports whether a value is preserved. It is nil for a type whose values all are.
type check func(w *walk, v reflect.Value) bool

func never(*walk, reflect.Value) bool { return false }

func isZero(_ *walk, v reflect.Value) bool { return v.IsZero() }

// walk is the state of one call.
type walk struct {
	depth int
	spans []span // the memory behind the references seen so far
}

type span struct{ start, end uintptr }

// follow records the size bytes that the reference v points to, and checks them unless inside is nil.
func (w *walk) follow(v reflect.Value, size uintptr, inside check) bool {
	if size > 0 {
		w.spans = append(w.spans, span{v.Pointer(), v.Pointer() + size})
		if n := len(w.spans); n >= 1024 && n&(n-1) == 0 && !w.disjoint() { // Shared memory can make the walk endless.
			return false
		}
	}
	w.depth++
	ok := inside == nil || w.depth <= MaxDepth && inside(w, v)
	w.depth--
	return ok
}

func (w *walk) disjoint() bool {
	slices.SortFunc(w.spans, func(a, b span) int { return cmp.Compare(a.start, b.start) })
	for i := 1; i < len(w.spans); i++ {
		if w.spans[i].start < w.spans[i-1].end {
			return false
		}
	}
	return true
}

// compiler holds the checks of references by type, which ends the recursion of recursive types.
type compiler map[reflect.Type]*check

// compile returns the check for t. omittable says that the value is, or is a direct part of, a field
// with omitempty or omitzero.
func (c compiler) compile(t reflect.Type, omittable bool) check {
	switch kind := t.Kind(); {
	case t == reflect.TypeFor[time.Time]():
		return isPlainTime
	case t == reflect.TypeFor[json.Number](), omittable && hasAny(t, zeroers):
		return never
	case hasAny(t, hooks):
		if !deepcopy.IsFlat(t) || kind == reflect.Float32 || kind == reflect.Float64 { // Equality would miss aliases and signs.
			return never
		}
		return decodesEqual
	case omittable && (kind == reflect.Float32 || kind == reflect.Float64):
		return func(_ *walk, v reflect.Value) bool { return v.Float() != 0 || !math.Signbit(v.Float()) }
	case isScalar(kind), kind == reflect.String:
		return nil
	case kind == reflect.Struct:
		return c.fields(t, omittable)
	case kind == reflect.Array:
		return elements(c.compile(t.Elem(), omittable))
	case kind == reflect.Interface:
		return c.held()
	case kind == reflect.Pointer, kind == reflect.Slice, kind == reflect.Map:
		return c.reference(t, omittable)
	}
	return never
}

// isPlainTime accepts UTC without a monotonic reading. JSON keeps only the offset of other zones.
func isPlainTime(_ *walk, v reflect.Value) bool {
	t, _ := reflect.TypeAssert[time.Time](v)
	return t == t.Round(0).UTC()
}

// decodesEqual tries the methods of a small value, such as an enum or a UUID, which costs less than
// encoding everything around it. As null, it would make a pointer to it nil.
func decodesEqual(_ *walk, v reflect.Value) bool {
	if !v.CanInterface() {
		return false
	}
	original, decoded := reflect.New(v.Type()), reflect.New(v.Type()).Interface()
	original.Elem().Set(v)
	data, err := json.Marshal(original.Interface())
	return err == nil && string(data) != "null" && json.Unmarshal(data, decoded) == nil && reflect.DeepEqual(decoded, original.Interface())
}

var plainTag = regexp.MustCompile(`^[\w.-]*(,omitempty|,omitzero)*$`)

func (c compiler) fields(t reflect.Type, omittable bool) check {
	var indexes []int
	var checks []check
	for field := range t.Fields() {
		survives := check(never)
		switch tag := field.Tag.Get("json"); {
		case tag == "-", field.Anonymous && field.Type.Kind() == reflect.Pointer:
			survives = isZero
		case plainTag.MatchString(tag):
			survives = c.compile(field.Type, omittable || strings.Contains(tag, ","))
		}
		if survives != nil {
			indexes, checks = append(indexes, field.Index[0]), append(checks, survives)
		}
	}
	if checks == nil {
		return nil
	}
	return func(w *walk, v reflect.Value) bool {
		for i, survives := range checks {
			if !survives(w, v.Field(indexes[i])) {
				return false
			}
		}
		return true
	}
}

// held checks an interface, which must hold one of the types that decoding puts there.
func (c compiler) held() check {
	object := c.reference(reflect.TypeFor[map[string]any](), false)
	array := c.reference(reflect.TypeFor[[]any](), false)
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

// reference checks a pointer, a slice or a map.
func (c compiler) reference(t reflect.Type, omittable bool) check {
	inside, compiled := c[t]
	if !compiled {
		inside = new(check)
		c[t] = inside
		*inside = c.target(t)
	}
	size, asked := t.Elem().Size(), omittable && t.Implements(zeroers[0])
	return func(w *walk, v reflect.Value) bool {
		switch kind := v.Kind(); {
		case v.IsNil():
			return true
		case kind == reflect.Pointer:
			return !isNull(v.Elem()) && !(asked && isOmitted(v)) && w.follow(v, size, *inside)
		case omittable && v.Len() == 0:
			return false
		case kind == reflect.Slice:
			return w.follow(v, size*uintptr(v.Cap()), *inside)
		}
		return w.follow(v, 1, *inside)
	}
}

// isOmitted reports whether omitzero drops the pointer v, whose type has the method IsZero.
func isOmitted(v reflect.Value) bool { return v.Interface().(interface{ IsZero() bool }).IsZero() }

// isNull reports whether v is encoded as null, which would make a pointer to it nil.
func isNull(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Map, reflect.Interface:
		return v.IsNil()
	}
	return false
}

// target returns the check of what a reference of type t points to. It takes the reference.
func (c compiler) target(t reflect.Type) check {
	element := c.compile(t.Elem(), false)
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
			if value.SetIterValue(entries); !element(w, value) {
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
