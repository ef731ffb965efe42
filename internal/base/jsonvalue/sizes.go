package jsonvalue

import (
	"math"
	"reflect"
	"sync"
)

// sizes is the part of a [layout] that only [CheckBounds] needs. Each value is checked before it is encoded, so whatever follows
// from its type is worked out here, once.
type sizes struct {
	fixed  bool // There is nothing to visit: least is all that is known about any value.
	least  int  // a lower bound on the JSON of a value, without what elem, texts and growing describe
	text   bool // The type is written as the string that it is.
	record bool // The type is written as the struct that it is.
	octet  bool // A slice of the type may be written in base64.
	refers bool // The type is a pointer, a slice or a map.

	elem    func() *layout // of the elements or the target; a function, because a type may refer to itself
	texts   []int          // the indexes of the strings that a struct always has
	growing []field        // its other fields that are not fixed
	entries sync.Pool      // of *mapEntry
}

// measure sets l.sizes. l is the layout of t, and has all its other fields.
func (l *layout) measure(t reflect.Type) {
	switch kind := t.Kind(); {
	case l.raw, kind == reflect.Interface:
	case l.opaque:
		l.fixed = !l.nests
	case kind == reflect.String:
		l.text = true
	case kind == reflect.Struct:
		l.measureFields()
	case kind == reflect.Pointer, kind == reflect.Slice, kind == reflect.Map:
		l.refers = true
		l.elem = lazyLayoutOf(t.Elem())
	case kind == reflect.Array:
		l.elem = lazyLayoutOf(t.Elem())
		l.fixed = l.elem().fixed
		if l.fixed {
			l.least = leastOfList(l.elem(), t.Len())
		}
	default:
		l.fixed, l.least, l.octet = true, 1, kind == reflect.Uint8
	}
}

// measureFields is measure for a struct.
func (l *layout) measureFields() {
	for _, f := range l.fields {
		isCertain := !f.embedded && f.omits == nil
		if isCertain {
			l.least += f.label
		}

		switch {
		case f.nests:
			l.growing = append(l.growing, f)
		case isCertain && f.layout().fixed:
			l.least += f.layout().least
		case isCertain && f.layout().text:
			l.least += len(`""`)
			l.texts = append(l.texts, f.index)
		case !f.layout().fixed:
			l.growing = append(l.growing, f)
		}
	}

	l.record = true
	l.fixed = len(l.texts)+len(l.growing) == 0
}

func lazyLayoutOf(t reflect.Type) func() *layout {
	return sync.OnceValue(func() *layout { return layoutOf(t) })
}

// leastOfList returns a lower bound on the JSON of count elements, whose layout is fixed.
func leastOfList(elem *layout, count int) int {
	if elem.octet {
		return product(count/3, 4)
	}
	return product(count, elem.least+len(","))
}

// product multiplies two sizes, and does not overflow. A slice of empty structs can have any length.
func product(a, b int) int {
	const most = math.MaxInt / 2
	if b > 0 && a > most/b {
		return most
	}
	return a * b
}

// mapEntry has room for one entry of a map. Reading each entry into a new one would allocate.
type mapEntry struct{ key, value reflect.Value }

// borrowEntry returns a mapEntry for t, the map type that has these sizes.
func (s *sizes) borrowEntry(t reflect.Type) *mapEntry {
	if entry, ok := s.entries.Get().(*mapEntry); ok {
		return entry
	}
	return &mapEntry{key: reflect.New(t.Key()).Elem(), value: reflect.New(t.Elem()).Elem()}
}

// returnEntry keeps entry for the next map, without the data of the last.
func (s *sizes) returnEntry(entry *mapEntry) {
	entry.key.SetZero()
	entry.value.SetZero()
	s.entries.Put(entry)
}
