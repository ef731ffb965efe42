package deepcopy

import (
	"reflect"
	"strings"
)

// Isolate returns a copy of value that shares no memory with it. Strings are copied too, because a string may be
// part of a larger one, or of a buffer that is used again. bytes estimates the memory of the copy. ok is
// false if something could not be copied, such as what an unexported field refers to.
//
// value must consist only of what JSON preserves, so that it has no cycle.
func Isolate(value any) (copied any, bytes int, ok bool) {
	var i isolator

	fresh := i.clone(reflect.ValueOf(value))

	return fresh.Interface(), i.bytes, !i.failed
}

// isolator is the state of one call of Isolate.
type isolator struct {
	text   strings.Builder // the block into which the next strings are copied
	bytes  int             // an estimate of the memory allocated so far
	failed bool            // Some part of the value could not be copied.
}

// clone returns an isolated copy of v.
func (i *isolator) clone(v reflect.Value) reflect.Value {
	i.bytes += int(v.Type().Size())

	fresh := reflect.New(v.Type()).Elem()
	fresh.Set(v)
	i.isolate(fresh)

	return fresh
}

// isolate replaces everything that v refers to with a copy.
func (i *isolator) isolate(v reflect.Value) {
	switch kind := v.Kind(); {
	case isNumeric(kind):
	case kind == reflect.Struct:
		i.isolateFields(v)
	case kind == reflect.Array:
		i.isolateElements(v)
	case v.IsZero():
	case !v.CanSet():
		i.failed = true
	case kind == reflect.String:
		v.SetString(i.cloneString(v.String()))
	case kind == reflect.Interface:
		v.Set(i.clone(v.Elem()))
	case kind == reflect.Pointer:
		v.Set(i.clone(v.Elem()).Addr())
	case kind == reflect.Slice:
		v.Set(i.cloneSlice(v))
	case kind == reflect.Map:
		v.Set(i.cloneMap(v))
	default:
		i.failed = true
	}
}

func isNumeric(kind reflect.Kind) bool { return kind >= reflect.Bool && kind <= reflect.Complex128 }

func (i *isolator) isolateFields(v reflect.Value) {
	if v.Type() == timeType { // Its location is immutable.
		return
	}

	for n := range v.NumField() {
		i.isolate(v.Field(n))
	}
}

func (i *isolator) isolateElements(v reflect.Value) {
	if isNumeric(v.Type().Elem().Kind()) {
		return
	}

	for n := range v.Len() {
		i.isolate(v.Index(n))
	}
}

func (i *isolator) cloneSlice(v reflect.Value) reflect.Value {
	i.bytes += v.Len() * int(v.Type().Elem().Size())

	fresh := reflect.MakeSlice(v.Type(), v.Len(), v.Len())
	reflect.Copy(fresh, v)
	i.isolateElements(fresh)

	return fresh
}

func (i *isolator) cloneMap(v reflect.Value) reflect.Value {
	t := v.Type()

	// A map has at least eight slots, and may be half empty.
	const header = 48
	i.bytes += header + max(8, 2*v.Len())*int(t.Key().Size()+t.Elem().Size()+1)

	fresh := reflect.MakeMapWithSize(t, v.Len())
	ForEntries(v, func(key, element reflect.Value) {
		i.isolate(key)
		i.isolate(element)
		fresh.SetMapIndex(key, element)
	})

	return fresh
}

// cloneString packs strings into blocks, which saves an allocation for each.
func (i *isolator) cloneString(s string) string {
	const blockBytes = 512

	if i.text.Cap()-i.text.Len() < len(s) {
		i.text.Reset()
		i.text.Grow(max(len(s), blockBytes))
		i.bytes += i.text.Cap()
	}

	start := i.text.Len()
	i.text.WriteString(s)

	return i.text.String()[start:]
}
