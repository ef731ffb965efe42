package snapshot

import (
	"fmt"
	"hash/maphash"
	"reflect"
	"slices"
	"strconv"
	"time"
)

const empty = "nil"

var seed = maphash.MakeSeed()

func hashOf(text string) uint64 { return maphash.String(seed, text) }

func combine(first, second uint64) uint64 { return maphash.Comparable(seed, [2]uint64{first, second}) }

func leafOf(text string) node { return node{text: text, hash: hashOf(text)} }

// recorder makes the nodes of one value.
type recorder struct {
	within     []reference // The references that lead to the current part, so that cycles end.
	sawMessage bool
}

type reference struct {
	address uintptr
	typ     reflect.Type
}

func (r *recorder) record(v reflect.Value) node {
	v = accessible(v)
	kind := v.Kind()

	if kind == reflect.Pointer || kind == reflect.Map || kind == reflect.Slice {
		ref := reference{v.Pointer(), v.Type()}
		if slices.Contains(r.within, ref) {
			return leafOf("(cycle)")
		}
		r.within = append(r.within, ref)
		defer func() { r.within = r.within[:len(r.within)-1] }()
	}

	switch {
	case (kind == reflect.Pointer || kind == reflect.Interface) && v.IsNil():
		return leafOf(empty)
	case kind == reflect.Pointer:
		return r.record(v.Elem())
	case kind == reflect.Interface:
		return r.held(v)
	case v.Type() == reflect.TypeFor[time.Time]():
		return timeOf(v.Interface().(time.Time))
	}

	n := r.concrete(v)
	if (kind == reflect.Map || kind == reflect.Slice) && v.Len() == 0 {
		n.hash = hashOf(empty)
		if v.IsNil() {
			n.remark = empty
		}
	}
	return n
}

// accessible returns v with an address, and with methods that can be called even if v is an unexported field.
func accessible(v reflect.Value) reflect.Value {
	switch {
	case v.CanSet():
		return v
	case v.CanAddr():
		return reflect.NewAt(v.Type(), v.Addr().UnsafePointer()).Elem()
	}

	copied := reflect.New(v.Type()).Elem()
	copied.Set(v)
	return copied
}

func (r *recorder) concrete(v reflect.Value) node {
	l := layoutOf(v.Type())
	r.sawMessage = r.sawMessage || l.isMessage

	if l.marshals {
		encoded, err := marshal(v)
		if err == nil {
			return r.marshaler(v, l, encoded)
		}
	}

	switch v.Kind() {
	case reflect.Struct:
		return r.fields(v, l.fields)
	case reflect.Slice, reflect.Array:
		return r.elements(v)
	case reflect.Map:
		return r.entries(v)
	case reflect.String:
		return leafOf(strconv.Quote(v.String()))
	}
	return scalarOf(v)
}

func (r *recorder) fields(v reflect.Value, fields []reflect.StructField) node {
	n := node{shape: structure, parts: make([]node, len(fields)), hash: hashOf("{}")}
	for i, field := range fields {
		n.parts[i] = r.record(v.FieldByIndex(field.Index))
		n.parts[i].name = field.Name
		n.hash = combine(n.hash, n.parts[i].hash)
	}
	return n
}

func (r *recorder) elements(v reflect.Value) node {
	n := node{shape: list, parts: make([]node, v.Len()), hash: hashOf("[]")}
	for i := range n.parts {
		n.parts[i] = r.record(v.Index(i))
		n.hash = combine(n.hash, n.parts[i].hash)
	}
	return n
}

func (r *recorder) entries(v reflect.Value) node {
	n := node{shape: mapping, parts: make([]node, 0, v.Len())}
	for entries := v.MapRange(); entries.Next(); {
		key, part := r.record(entries.Key()), r.record(entries.Value())
		part.name = key.String()
		n.parts = append(n.parts, part)
		n.hash += combine(key.hash, part.hash) // A sum does not depend on the order.
	}
	return n
}

// held records what an interface holds.
func (r *recorder) held(v reflect.Value) node {
	n := node{shape: boxed, text: v.Elem().Type().String(), parts: []node{r.record(v.Elem())}}
	n.hash = combine(hashOf(n.text), n.parts[0].hash)

	if v.NumMethod() == 0 {
		encoded, err := marshal(v)
		if err == nil {
			n.hash = hashOf(canonicalJSON(encoded, keepOrder))
		}
	}
	return n
}

// marshaler records the JSON of a type that marshals itself, and its exported fields, which that JSON may omit.
func (r *recorder) marshaler(v reflect.Value, l *layout, encoded []byte) node {
	hash := hashOf(canonicalJSON(encoded, slices.Sort)) // A set may write its elements in any order.
	if len(l.exported) == 0 {
		return node{text: string(encoded), hash: hash}
	}

	n := r.fields(v, l.exported)
	n.text = string(encoded)
	n.hash = combine(n.hash, hash)
	return n
}

func scalarOf(v reflect.Value) node {
	switch {
	case v.CanInt() && v.NumMethod() == 0:
		return leafOf(strconv.FormatInt(v.Int(), 10))
	case v.CanFloat() && v.Float() == 0:
		return node{text: fmt.Sprint(v), hash: hashOf("0")}
	}

	exact := fmt.Sprintf("%#v", v)
	n := node{text: fmt.Sprint(v), hash: hashOf(exact)}
	if v.NumMethod() > 0 && exact != n.text {
		n.remark = exact // A String method may round.
	}
	return n
}

func timeOf(t time.Time) node {
	n := node{text: t.Format(time.RFC3339Nano), hash: combine(uint64(t.Unix()), uint64(t.Nanosecond()))}

	n.remark = t.Location().String()
	if n.remark == "" {
		n.remark = "a fixed offset"
	}
	if t != t.Round(0) {
		n.remark += ", with a monotonic reading"
	}
	return n
}
